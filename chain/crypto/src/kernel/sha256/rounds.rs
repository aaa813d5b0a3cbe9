//! SHA-256 over a vector of lanes, each with its own message (FIPS 180-4, section 6.2).

/// A vector of 32-bit words, one in each lane, with the operations that SHA-256 needs.
pub(super) trait Words<const LANES: usize>: Copy {
    fn from_lanes(lanes: [u32; LANES]) -> Self;
    fn into_lanes(self) -> [u32; LANES];
    /// Addition modulo 2^32.
    fn add(self, other: Self) -> Self;
    /// The sigmas of the rounds: rotating by 2, 13, 22 and by 6, 11, 25.
    fn big_sigma_0(self) -> Self;
    fn big_sigma_1(self) -> Self;
    /// The sigmas of the schedule: rotating by 7, 18 and by 17, 19, shifting by 3 and by 10.
    fn small_sigma_0(self) -> Self;
    fn small_sigma_1(self) -> Self;
    /// Each bit selects the bit of `one` or of `zero`.
    fn choose(self, one: Self, zero: Self) -> Self;
    /// The majority of the three bits at each position.
    fn majority(self, b: Self, c: Self) -> Self;
}

/// The state before the first block.
pub(super) const START: [u32; 8] = [
    0x6a09_e667,
    0xbb67_ae85,
    0x3c6e_f372,
    0xa54f_f53a,
    0x510e_527f,
    0x9b05_688c,
    0x1f83_d9ab,
    0x5be0_cd19,
];

#[rustfmt::skip]
pub(super) const K: [u32; 64] = [
    0x428a_2f98, 0x7137_4491, 0xb5c0_fbcf, 0xe9b5_dba5, 0x3956_c25b, 0x59f1_11f1, 0x923f_82a4, 0xab1c_5ed5,
    0xd807_aa98, 0x1283_5b01, 0x2431_85be, 0x550c_7dc3, 0x72be_5d74, 0x80de_b1fe, 0x9bdc_06a7, 0xc19b_f174,
    0xe49b_69c1, 0xefbe_4786, 0x0fc1_9dc6, 0x240c_a1cc, 0x2de9_2c6f, 0x4a74_84aa, 0x5cb0_a9dc, 0x76f9_88da,
    0x983e_5152, 0xa831_c66d, 0xb003_27c8, 0xbf59_7fc7, 0xc6e0_0bf3, 0xd5a7_9147, 0x06ca_6351, 0x1429_2967,
    0x27b7_0a85, 0x2e1b_2138, 0x4d2c_6dfc, 0x5338_0d13, 0x650a_7354, 0x766a_0abb, 0x81c2_c92e, 0x9272_2c85,
    0xa2bf_e8a1, 0xa81a_664b, 0xc24b_8b70, 0xc76c_51a3, 0xd192_e819, 0xd699_0624, 0xf40e_3585, 0x106a_a070,
    0x19a4_c116, 0x1e37_6c08, 0x2748_774c, 0x34b0_bcb5, 0x391c_0cb3, 0x4ed8_aa4a, 0x5b9c_ca4f, 0x682e_6ff3,
    0x748f_82ee, 0x78a5_636f, 0x84c8_7814, 0x8cc7_0208, 0x90be_fffa, 0xa450_6ceb, 0xbef9_a3f7, 0xc671_78f2,
];

/// Updates the state with one block of sixteen words.
#[inline(always)]
fn compress<W: Words<LANES>, const LANES: usize>(state: &mut [W; 8], mut block: [W; 16]) {
    let [mut a, mut b, mut c, mut d, mut e, mut f, mut g, mut h] = *state;
    for sixteen in 0..4 {
        for place in 0..16 {
            let word = block[place];
            let key = W::from_lanes([K[sixteen * 16 + place]; LANES]);
            let t1 = h.add(e.big_sigma_1()).add(e.choose(f, g)).add(key).add(word);
            let t2 = a.big_sigma_0().add(a.majority(b, c));
            (h, g, f, e) = (g, f, e, d.add(t1));
            (d, c, b, a) = (c, b, a, t1.add(t2));
            if sixteen < 3 {
                let next = block[(place + 14) % 16].small_sigma_1().add(block[(place + 9) % 16]);
                block[place] = next.add(block[(place + 1) % 16].small_sigma_0()).add(word);
            }
        }
    }
    for (kept, new) in state.iter_mut().zip([a, b, c, d, e, f, g, h]) {
        *kept = kept.add(new);
    }
}

/// Computes one digest in each lane: `stage(b)` writes block `b` of every lane.
#[inline(always)]
pub(super) fn digests<W: Words<LANES>, const LANES: usize>(
    blocks: usize,
    stage: &mut dyn FnMut(usize, &mut [[u32; LANES]; 16]),
) -> [[u32; LANES]; 8] {
    let mut state = START.map(|word| W::from_lanes([word; LANES]));
    let mut staged = [[0; LANES]; 16];
    for block in 0..blocks {
        stage(block, &mut staged);
        compress(&mut state, staged.map(W::from_lanes));
    }
    state.map(W::into_lanes)
}

/// Hashes the 32 bytes of every lane `times` times, each time hashing the previous hash.
#[inline(always)]
pub(super) fn chains<W: Words<LANES>, const LANES: usize>(hashes: &mut [[u32; LANES]; 8], times: u64) {
    let mut chain = hashes.map(W::from_lanes);
    let tail = [0x8000_0000, 0, 0, 0, 0, 0, 0, 256].map(|word| W::from_lanes([word; LANES]));
    for _ in 0..times {
        let mut block = [tail[1]; 16];
        block[..8].copy_from_slice(&chain);
        block[8..].copy_from_slice(&tail);
        chain = START.map(|word| W::from_lanes([word; LANES]));
        compress(&mut chain, block);
    }
    *hashes = chain.map(W::into_lanes);
}
