"""What must hold on a release named `sundog`."""

import base64
import re

from cluster import DIRECT, Cluster, until
from load import VALIDATORS
from solders.pubkey import Pubkey

SOL = 10**9


def validators(count: int) -> list[str]:
    return [f"sundog-validator-{index}" for index in range(count)]


def identity(cluster: Cluster, pod: str) -> str:
    return str(until(f"{pod} responds", 180, lambda: cluster.call(f"pods/{pod}", "getIdentity"))["identity"])


def genesis_hash(cluster: Cluster) -> str:
    """The one genesis that all nodes have."""

    def hashes() -> set[str]:
        return {cluster.call(f"pods/{pod}", "getGenesisHash") for pod in cluster.nodes()}

    found = until("every node responds", 240, hashes)
    assert len(found) == 1, f"the nodes are on different chains: {found}"
    return found.pop()


def stakes(cluster: Cluster) -> dict[str, float]:
    """The active stake of each identity that has any, in SOL."""
    accounts = cluster.call(VALIDATORS, "getVoteAccounts", {"keepUnstakedDelinquents": True})
    staked = [account for account in accounts["current"] + accounts["delinquent"] if account["activatedStake"]]
    return {account["nodePubkey"]: account["activatedStake"] / SOL for account in staked}


def program_code(cluster: Cluster, address: str) -> bytes:
    def data(account: str) -> bytes:
        response = cluster.call(VALIDATORS, "getAccountInfo", account, {"encoding": "base64"})
        return base64.b64decode(response["value"]["data"][0])

    # Loader v3 keeps the code in a second account, after a header.
    return data(str(Pubkey(data(address)[4:])))[45:]


def validators_vote_and_lead(cluster: Cluster, count: int) -> None:
    """Exactly this many validators run and have stake, and each lands a new vote and a new block."""
    pods = set(validators(count))
    until(f"{count} validators run", 120, lambda: {pod for pod in cluster.nodes() if "validator" in pod} == pods)
    identities = {identity(cluster, pod) for pod in pods}
    assert set(stakes(cluster)) == identities, f"{identities} run, but the stakes are {stakes(cluster)}"

    start = cluster.call(VALIDATORS, "getSlot", {"commitment": "processed"})
    leaders: set[str] = set()

    def all_have_voted() -> bool:
        accounts = cluster.call(VALIDATORS, "getVoteAccounts")["current"]
        return identities <= {account["nodePubkey"] for account in accounts if account["lastVote"] > start}

    def all_have_led() -> bool:
        production = cluster.call(VALIDATORS, "getBlockProduction")["value"]
        if production["range"]["firstSlot"] > start:
            leaders.update(leader for leader, (_, blocks) in production["byIdentity"].items() if blocks)
        return identities <= leaders

    until("every validator has led", 300, all_have_led)
    until("every validator has voted", 300, all_have_voted)


def nodes_read_only_their_own_keys(cluster: Cluster) -> None:
    for pod, spec in cluster.nodes().items():
        shell = f"kubectl exec {pod} --container node -- sh -c"
        (container,) = spec["spec"]["containers"]
        mounts = {mount["mountPath"] for mount in container["volumeMounts"]}
        assert mounts == {"/scripts", "/keys", "/data"}, f"{pod} mounts {mounts}"
        assert not any("secretKeyRef" in variable.get("valueFrom", {}) for variable in container["env"])
        cluster.run(f"{shell} 'test ! -e /seed && test ! -e /var/run/secrets'")

        # This finds every file that has the form of a keypair.
        search = r"grep -rlE \"^\[([0-9]+, ?){63}[0-9]+\]\" /keys /data /scripts /tmp"
        found = set(cluster.run(f'{shell} "{search}"').split())
        own = {"/keys/identity.json", "/keys/vote.json"} if "validator" in pod else {"/keys/identity.json"}
        assert found == own, f"{pod} can read {found}"
        assert cluster.run(f"{shell} 'sundog keygen --show /keys/identity.json'").strip() == identity(cluster, pod)


def dashboard_opens_on_any_local_port(cluster: Cluster) -> None:
    with cluster.background("kubectl port-forward deploy/sundog-console :8901") as forwarding:
        address = re.findall(r"127\.0\.0\.1:\d+", forwarding)[0]
        with DIRECT.open(f"http://{address}/", timeout=30) as response:
            assert "Sundog" in response.read().decode()


def console_sees(cluster: Cluster, count: int) -> None:
    """The console reports a healthy cluster of this many nodes."""

    def is_healthy() -> bool:
        status = cluster.attempt("kubectl exec deploy/sundog-console -- sundog status").stdout
        return "the cluster is healthy" in status and len(re.findall(r"^node-\d+ ", status, re.MULTILINE)) == count

    until(f"the console sees {count} healthy nodes", 180, is_healthy)
