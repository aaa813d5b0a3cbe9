//! The dashboard's buttons that cut, slow down or drop packets on a link.
//!
//! `sundog localnet link` replaces a link's faults, because its flags can name them all. A button names only one, so it
//! adds to those that the link has.

use sundog_faults::{End, Flow, LinkFaults, LinkOrder, Network};

/// The orders that add a fault to some links among this many nodes.
pub(crate) fn orders(added: &LinkOrder, network: &Network, nodes: usize) -> Vec<LinkOrder> {
    let mut orders: Vec<LinkOrder> = Vec::new();
    for link in added.links(nodes) {
        let ends = (End(Some(link.from)), End(Some(link.to)));
        for flow in Flow::ALL.into_iter().filter(|flow| link.carries(*flow)) {
            let present = network.treatment(link.from, link.to, flow).unwrap_or_default();
            let treatment = combined(present, added.treatment);
            match orders
                .iter_mut()
                .find(|order| order.ends == ends && order.treatment == treatment)
            {
                Some(order) => order.protocols.push(flow),
                None => orders.push(LinkOrder {
                    protocols: vec![flow],
                    ..LinkOrder::one_way(ends.0.0, ends.1.0, treatment)
                }),
            }
        }
    }

    // Bulk sync runs over TCP, so an order for it alone can only block it.
    orders.retain(|order| order.protocols != [Flow::Sync] || order.only_blocks());
    for order in orders.iter_mut().filter(|order| order.protocols == Flow::ALL) {
        order.protocols.clear();
    }
    orders
}

fn combined(present: LinkFaults, added: LinkFaults) -> LinkFaults {
    LinkFaults {
        block: present.block || added.block,
        loss_percent: present.loss_percent.max(added.loss_percent),
        delay_ms: present.delay_ms.max(added.delay_ms),
        ..present
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use sundog_faults::{FaultCommand, Order};

    /// The links after a command, and then after a button that stands for another.
    fn links(command: &str, button: &str) -> Vec<String> {
        let verb = |line: &str| line.parse::<Order>().unwrap().verb;
        let mut network = Network::default();
        network.apply(&verb(command), 3).unwrap();

        let FaultCommand::Link(added) = verb(button) else {
            panic!("{button} is no link fault")
        };
        for order in orders(&added, &network, 3) {
            network.apply(&FaultCommand::Link(order), 3).unwrap();
        }
        network.links.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn a_button_keeps_the_faults_of_each_direction() {
        assert_eq!(
            links("link 0 1 --one-way --delay 300", "link 0 1 --loss 30"),
            ["0 to 1: loses 30 %, 300 ms late", "1 to 0: loses 30 %"]
        );
    }

    #[test]
    fn a_button_for_one_protocol_leaves_the_others_alone() {
        assert_eq!(
            links(
                "link 0 1 --one-way --delay 300",
                "link 0 1 --one-way --loss 30 --protocol turbine"
            ),
            [
                "0 to 1: 300 ms late (gossip, repair, votes, transactions, sync)",
                "0 to 1: loses 30 %, 300 ms late (turbine)"
            ]
        );
    }
}
