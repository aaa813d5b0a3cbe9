"""Tests the chart on a real Kubernetes. Each part gets a new namespace, which is deleted afterward."""

import argparse
import contextlib
import json
import re
import shutil
import signal
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import checks
from cluster import ROOT, Cluster, new_namespace, until
from delegation import delegate, delegations
from load import RPC, VALIDATORS, Load
from solders.keypair import Keypair
from suite import BLOCK, Terminal

INSTALL = "helm install sundog deploy/helm"
UPGRADE = "helm upgrade sundog deploy/helm --reuse-values"


class Reader(Terminal):
    """A reader's shell in the checkout. It has kubectl and helm, but no `sundog` of its own."""

    def __init__(self, cluster: Cluster) -> None:
        self.home = cluster.home
        self.copied = {}
        self.background_groups = []
        self.variables = {**cluster.variables, "PWD": str(ROOT)}
        self.sections = {}
        for section in (ROOT / "docs/tutorials/kubernetes.md").read_text().split("\n## ")[1:]:
            heading, _, text = section.partition("\n")
            self.sections[heading] = [block for _, language, block in BLOCK.findall(text) if language == "console"]

    def follow(self, heading: str) -> None:
        expected = next(heading for heading, blocks in self.sections.items() if blocks)
        assert heading == expected, f"the tutorial's next section is `{expected}`, not `{heading}`"
        print(heading)
        for block in self.sections.pop(heading):
            for step in re.split(r"^\$ ", block, flags=re.MULTILINE)[1:]:
                command, _, shown = step.partition("\n")
                self.check(command, shown)

    def run(self, command: str) -> tuple[int, str]:
        started = time.monotonic()
        code, output = super().run(command)
        print(f"  $ {command}  ({time.monotonic() - started:.0f} s)")
        print("".join(f"  | {line}\n" for line in output.splitlines()), end="")
        return code, output


@contextlib.contextmanager
def restarting_nobody(cluster: Cluster) -> Iterator[None]:
    """The nodes that exist both before and after a step keep their pods and processes."""

    def processes() -> dict[str, str]:
        return {name: pod["status"]["containerStatuses"][0]["containerID"] for name, pod in cluster.nodes().items()}

    before = processes()
    yield
    restarted = [name for name, container in processes().items() if before.get(name, container) != container]
    assert not restarted, f"{restarted} restarted"


@contextlib.contextmanager
def replacing_validators(cluster: Cluster) -> Iterator[None]:
    def pods() -> set[str]:
        return {pod["metadata"]["uid"] for name, pod in cluster.nodes().items() if "validator" in name}

    before = pods()
    yield
    assert not before & pods(), "a validator's pod was not replaced"


def tutorial(cluster: Cluster) -> None:
    """Follows docs/tutorials/kubernetes.md under load."""
    reader, load = Reader(cluster), Load(cluster)
    reader.follow("Install")
    genesis = checks.genesis_hash(cluster)
    checks.nodes_read_only_their_own_keys(cluster)

    with load.running():
        with load.progress():
            reader.follow("Watch it")
            checks.dashboard_opens_on_any_local_port(cluster)
        with load.progress(may_halt=True), restarting_nobody(cluster):
            reader.follow("Partition it")
        with load.progress():
            reader.follow("Run a scenario")
        with load.progress(), restarting_nobody(cluster):
            reader.follow("Grow")
            checks.validators_vote_and_lead(cluster, 6)
            checks.console_sees(cluster, 7)
        with load.progress(), restarting_nobody(cluster):
            reader.follow("Shrink")
            checks.validators_vote_and_lead(cluster, 4)
        with load.progress(may_halt=True), replacing_validators(cluster):
            reader.follow("Restart everything")
        with load.progress(), replacing_validators(cluster):
            reader.follow("Update one by one")
            checks.validators_vote_and_lead(cluster, 4)

    load.audit(with_history=checks.validators(4))
    checks.console_sees(cluster, 5)
    assert checks.genesis_hash(cluster) == genesis

    reader.follow("Clean up")
    assert not any(reader.sections.values()), f"the test does not follow {list(reader.sections)}"
    until("nothing is left", 120, lambda: not cluster.get("all,pvc,secrets")["items"])


def await_release(cluster: Cluster) -> None:
    for name in cluster.run("kubectl get statefulsets,deployments --output name").split():
        cluster.run(f"kubectl rollout status {name} --timeout 5m")


def lifecycle(cluster: Cluster) -> None:
    """Keeps one chain through a rollback, a second growth, the loss of the first volume and a reinstall."""
    load = Load(cluster)
    install = f"{INSTALL} --set image={cluster.image},networkPolicy.enabled=true"
    # The API server's proxy is outside the pod network, and the load goes through it.
    install += """ --set-json 'networkPolicy.clients=[{"ipBlock": {"cidr": "0.0.0.0/0"}}]'"""
    cluster.run(install)
    await_release(cluster)
    genesis = checks.genesis_hash(cluster)

    print("Changes that the chain cannot follow")
    cluster.refuses(f"{UPGRADE} --set consensus=alpenglow", "consensus cannot change")
    cluster.refuses(f"{UPGRADE} --set genesis.flags={{--slot-ms=200}}", "genesis.flags cannot change")
    cluster.refuses(f"{UPGRADE} --set genesis.accounts[0].file=/a.json", "genesis.accounts cannot change")
    cluster.refuses(f"{UPGRADE} --set validator.storage.size=20Gi", "validator.storage cannot change")
    cluster.refuses("kubectl exec deploy/sundog-console -- sundog localnet partition 0 1,2,3", "--faults")

    with load.running():
        print("Grow, and roll back")
        with load.progress(), restarting_nobody(cluster):
            cluster.run(f"{UPGRADE} --set validators=5")
            checks.validators_vote_and_lead(cluster, 5)
            cluster.run("helm rollback sundog 1")
            checks.validators_vote_and_lead(cluster, 4)

        print("Grow again, on the old volume")
        with load.progress(), restarting_nobody(cluster):
            cluster.run(f"{UPGRADE} --set validators=5")
            checks.validators_vote_and_lead(cluster, 5)

        print("Lose the first validator's volume while all nodes are down")
        with load.progress(may_halt=True):
            lose_first_volume(cluster)
            assert checks.genesis_hash(cluster) == genesis
            checks.validators_vote_and_lead(cluster, 5)

        print("Uninstall, and install on the same volumes")
        with load.progress(may_halt=True):
            cluster.run("helm uninstall sundog")
            until("the pods are gone", 120, lambda: not cluster.nodes())
            cluster.refuses(install, "must match the chain")
            cluster.run(f"{install} --set validators=5")
            await_release(cluster)

    # The first validator may have started again from a snapshot, which has no history.
    load.audit(with_history=checks.validators(4)[1:])
    assert checks.genesis_hash(cluster) == genesis


def lose_first_volume(cluster: Cluster) -> None:
    cluster.run("kubectl scale statefulset/sundog-validator --replicas 0")
    until("the pods are gone", 120, lambda: not cluster.nodes())
    cluster.run("kubectl delete pvc ledger-sundog-validator-0")

    cluster.run("kubectl scale statefulset/sundog-validator --replicas 1")
    logs = "kubectl logs sundog-validator-0 --container prepare"
    until("it waits for the others", 120, lambda: "whether a chain exists" in cluster.attempt(logs).stdout)
    cluster.run("kubectl scale statefulset/sundog-validator --replicas 5")
    await_release(cluster)


def values(cluster: Cluster) -> None:
    """Installs with Alpenglow, unequal stakes, a program, an account and a seed of its own, after a mistake."""
    program, wallet = str(Keypair().pubkey()), str(Keypair().pubkey())
    account = {"lamports": 7 * checks.SOL, "data": ["", "base64"], "owner": "1" * 32}
    account |= {"executable": False, "rentEpoch": 0}
    (cluster.home / "wallet.json").write_text(json.dumps({"pubkey": wallet, "account": account}))
    (cluster.home / "seed").write_bytes(bytes(Keypair()))
    code = ROOT / "docs/examples/vault/vault.so"
    cluster.run(f"kubectl create configmap files --from-file '{code}' --from-file '{cluster.home}/wallet.json'")
    cluster.run(f"kubectl create secret generic own --from-file '{cluster.home}/seed'")
    genesis = {
        "programs": [{"address": program, "file": "vault.so"}],
        "accounts": [{"file": "wallet.json"}],
        "volume": {"configMap": {"name": "files"}},
        "flags": ["--inflation=plenty"],
    }
    chosen = {
        "image": cluster.image,
        "consensus": "alpenglow",
        "stakes": [1100, 900],
        "existingSecret": "own",
        "faults": True,
        "genesis": genesis,
    }
    (cluster.home / "values.json").write_text(json.dumps(chosen))

    print("A genesis that fails may be corrected")
    cluster.run(f"{INSTALL} --values '{cluster.home}/values.json'")
    status = "kubectl get pod sundog-validator-0 --output jsonpath={.status.initContainerStatuses}"
    until("the pod's status names the mistake", 180, lambda: "plenty" in cluster.attempt(status).stdout)
    cluster.run(f"{UPGRADE} --set genesis.flags={{--faucet-sol=123456}}")
    await_release(cluster)

    print("The chain has what the values say")
    identities = [checks.identity(cluster, pod) for pod in checks.validators(4)]
    assert checks.stakes(cluster) == dict(zip(identities, [1100, 900, 1000, 1000], strict=True))
    assert cluster.call(RPC, "getBalance", wallet)["value"] == account["lamports"]
    assert checks.program_code(cluster, program) == code.read_bytes()
    cluster.refuses("kubectl get secret sundog-seed", "NotFound")
    cluster.run("helm test sundog")

    print("Grow and shrink under Alpenglow")
    load = Load(cluster)
    with load.running(), load.progress(), restarting_nobody(cluster):
        cluster.run(f"{UPGRADE} --set validators=5")
        checks.validators_vote_and_lead(cluster, 5)
        refuse_to_halt(cluster)
        cluster.run(f"{UPGRADE} --set validators=4")
        checks.validators_vote_and_lead(cluster, 4)
    load.audit(with_history=checks.validators(4))


def refuse_to_halt(cluster: Cluster) -> None:
    """With the second of five validators cut off, the first two alone could not finalize."""
    console = "kubectl exec deploy/sundog-console -- sundog localnet"
    pods = set(cluster.nodes())
    cluster.run(f"{console} partition 0,2,3,4 1")
    until("it is delinquent", 180, lambda: cluster.call("pods/sundog-validator-0", "getVoteAccounts")["delinquent"])
    cluster.refuses(f"{UPGRADE} --set validators=2", "would halt the chain")
    assert set(cluster.nodes()) == pods

    cluster.run(f"{console} heal")
    checks.validators_vote_and_lead(cluster, 5)


def upgrades(cluster: Cluster) -> None:
    """Upgrades after users have delegated, with a pod down, after a bad update, and past a hook that timed out."""
    cluster.run(f"{INSTALL} --set image={cluster.image} --set genesis.flags={{--inflation=full}}")
    await_release(cluster)
    # Without a second image, an annotation replaces the pods in the same way.
    change = f"image={cluster.next_image}" if cluster.next_image else "validator.podAnnotations.build=next"
    load = Load(cluster)

    with load.running():
        print("Users delegate more than the chart does")
        for account in cluster.call(VALIDATORS, "getVoteAccounts")["current"]:
            delegate(cluster, account["votePubkey"], 1300)
        before = delegations(cluster)
        assert len(before) == 8

        print("An update does not begin while a pod is down")
        with load.progress():
            refuse_update_with_a_pod_down(cluster, change)

        print("An update moves no stake")
        with load.progress(), replacing_validators(cluster):
            cluster.run(f"{UPGRADE} --set {change}")
            await_release(cluster)
        assert delegations(cluster) == before

        print("An update may repair the pod at which a bad one stopped")
        with load.progress():
            cluster.run(f"{UPGRADE} --set validator.flags={{--no-such-flag}}")
            until("the bad update fails", 120, lambda: restarts(cluster, "sundog-validator-3"))
            cluster.run("helm rollback sundog")
            await_release(cluster)
        assert delegations(cluster) == before

        print("A rollback stops the hook of a growth that timed out")
        with load.progress():
            stop_leftover_hook(cluster)
    load.audit(with_history=checks.validators(4))


def restarts(cluster: Cluster, pod: str) -> int:
    statuses = cluster.nodes().get(pod, {}).get("status", {}).get("containerStatuses", [])
    return sum(status["restartCount"] for status in statuses)


def refuse_update_with_a_pod_down(cluster: Cluster, change: str) -> None:
    pod = "sundog-validator-1"
    cluster.run(f"kubectl set image pod/{pod} node=NoImage")
    until("it has stopped", 120, lambda: "waiting" in cluster.nodes()[pod]["status"]["containerStatuses"][0]["state"])

    # The chain still lists it as current.
    with restarting_nobody(cluster):
        cluster.refuses(f"{UPGRADE} --set {change}", f"No new vote has landed from {pod}.")
        cluster.run(f"{UPGRADE} --set stakeTimeoutSeconds=900")
    cluster.run(f"kubectl delete pod {pod}")
    await_release(cluster)


def stop_leftover_hook(cluster: Cluster) -> None:
    assert cluster.attempt(f"{UPGRADE} --set validators=5 --timeout 20s").returncode != 0
    until("the hook runs", 120, lambda: "is to have" in cluster.attempt("kubectl logs job/sundog-stake").stdout)
    with ThreadPoolExecutor() as threads:
        log = threads.submit(cluster.run, "kubectl logs --follow job/sundog-stake")
        cluster.run("helm rollback sundog --timeout 10m")
        assert "a later upgrade has taken over" in log.result()
    checks.validators_vote_and_lead(cluster, 4)


def rendered(cluster: Cluster) -> None:
    """Installs and shrinks from what Kustomize renders, with no Helm release. This needs `kustomize`."""
    (cluster.home / "seed").write_bytes(bytes(Keypair()))
    cluster.run(f"kubectl create secret generic own --from-file '{cluster.home}/seed'")
    shutil.copytree(ROOT / "deploy/helm", cluster.home / "charts/sundog")

    def apply(validators: int) -> None:
        chosen = {"image": cluster.image, "existingSecret": "own", "validators": validators}
        chart = {"name": "sundog", "releaseName": "sundog", "kubeVersion": "1.34.0", "valuesInline": chosen}
        (cluster.home / "kustomization.yaml").write_text(json.dumps({"helmCharts": [chart]}))
        (cluster.home / "sundog.yaml").write_text(cluster.run(f"kustomize build --enable-helm '{cluster.home}'"))
        cluster.run(f"deploy/apply-chart '{cluster.home}/sundog.yaml'")
        await_release(cluster)
        checks.validators_vote_and_lead(cluster, validators)

    apply(6)
    print("Shrink by a third of the stake")
    load = Load(cluster)
    with load.running(), load.progress(), restarting_nobody(cluster):
        apply(4)
    load.audit(with_history=checks.validators(4))


def manifest(cluster: Cluster) -> None:
    """Starts deploy/kubernetes.yaml as deploy/README.md describes, which needs `sundog` on this machine."""
    keys, file = cluster.home / "keys", cluster.home / "kubernetes.yaml"
    cluster.run(f"deploy/new-cluster '{keys}' 4")
    cluster.run(f"gzip '{keys}/genesis.bin'")
    cluster.run(f"kubectl create secret generic sundog --from-file '{keys}'")
    file.write_text((ROOT / "deploy/kubernetes.yaml").read_text().replace("sundog:local", cluster.image))
    cluster.run(f"kubectl apply --filename '{file}'")
    await_release(cluster)

    wallet = str(Keypair().pubkey())
    cluster.call(RPC, "requestAirdrop", wallet, checks.SOL)
    until("the airdrop is finalized", 120, lambda: cluster.call(RPC, "getBalance", wallet)["value"])


PARTS = {part.__name__: part for part in (tutorial, lifecycle, values, upgrades, rendered, manifest)}


def main() -> None:
    listing = "\n".join(f"  {name:<11}{part.__doc__}" for name, part in PARTS.items())
    parser = argparse.ArgumentParser(
        "tests/deployments/kubernetes/run",
        description=__doc__,
        epilog=f"parts:\n{listing}",
        formatter_class=argparse.RawDescriptionHelpFormatter,
    )
    parser.add_argument("context", help="a context of your kubeconfig; the current one is never assumed")
    parser.add_argument("--image", default="sundog:local", help="an image that it can run (default: %(default)s)")
    parser.add_argument("--next-image", default="", help="another image, to which the part `upgrades` changes")
    parser.add_argument("--part", action="append", choices=PARTS, help="run only this part; can be repeated")
    parser.add_argument("--keep", action="store_true", help="do not delete the namespaces")
    arguments = parser.parse_args()
    # kubectl takes an empty name for the current context.
    if not arguments.context:
        parser.error("the context's name is empty")

    # A run that is told to end still deletes its namespace.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    for name in arguments.part or PARTS:
        started = time.monotonic()
        print(f"=== {name}")
        with new_namespace(arguments.context, arguments.image, arguments.keep) as cluster:
            cluster.next_image = arguments.next_image
            PARTS[name](cluster)
        print(f"=== {name} passed in {time.monotonic() - started:.0f} s")


if __name__ == "__main__":
    main()
