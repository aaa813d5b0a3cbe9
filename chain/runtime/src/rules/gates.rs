//! The addresses of the gates that the bank reads.
//!
//! Most come from the SVM's own table. The modules below are gates that only Agave 3.1 has.

pub(crate) use agave_feature_set::*;

macro_rules! gates {
    ($($name:ident = $address:literal,)*) => {$(
        pub(crate) mod $name {
            pub(crate) const ID: sundog_types::Pubkey = sundog_types::Pubkey::from_str_const($address);
        }
    )*};
}

gates! {
    alpenglow_3_1 = "mustRekeyVm2QHYB3JPefBiU4BY3Z6JkW2k3Scw5GWP",
    create_slashing_program = "sProgVaNWkYdP2eTRAy1CPrgb3b9p8yXCASrPEqo6VJ",
    discard_unexpected_data_complete_shreds_3_1 = "shredXP8xLjJWp1AWh3gAFsFn4GSH1vohhCMDHw5koU",
    enable_turbine_extended_fanout_experiments = "turbRpTzBzDU6PJmWvRTbcJXXGxUs19CvQamUrRD9bN",
    stake_minimum_delegation_for_rewards = "G6ANXD6ptCSyNd9znZm7j4dEczAJCfx7Cy43oBx3rKHJ",
}

/// The gates that change the rent, with their lamports per byte. Of those that activate together, the last one wins.
pub(crate) const RENT: [(sundog_types::Pubkey, u64); 6] = [
    (set_lamports_per_byte_to_6333::ID, 6_333),
    (set_lamports_per_byte_to_5080::ID, 5_080),
    (set_lamports_per_byte_to_2575::ID, 2_575),
    (set_lamports_per_byte_to_1322::ID, 1_322),
    (set_lamports_per_byte_to_696::ID, 696),
    (set_lamports_per_byte_to_6960::ID, 6_960),
];
