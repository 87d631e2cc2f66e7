//! The packages in `clients`, built and installed outside the checkout. Each test is skipped where its tools are absent.

use crate::manual::repository;
use crate::support::Cluster;
use crate::support::web::HttpClient;
use launcher::LocalPlan;
use node::Shutdown;
use serde_json::{Value, json};
use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};
use tempfile::TempDir;
use test_support::skip::{has, has_python};
use test_support::wait;

/// A folder with an installed client.
struct Installation(TempDir);

impl Installation {
    fn python() -> Option<Self> {
        let check = "import sys, aiohttp, flit_core, urllib3, websockets.sync.client; assert sys.version_info >= (3, 11)";
        has("Python 3.11 with packages (pip install aiohttp flit_core urllib3 websockets)", "python3", &["-c", check]).then(|| {
            Self::by(r#""$ROOT/scripts/package" python; python3 -m pip install --quiet --no-index --no-deps --target . ./*.whl"#)
        })
    }

    fn typescript() -> Option<Self> {
        let compiler = repository().join("clients/typescript/node_modules/.bin/tsc");
        let need = "TypeScript (npm ci --prefix clients/typescript)";
        (has_python() && has(need, compiler.to_str().unwrap(), &["--version"])).then(|| {
            Self::by(
                r#""$ROOT/scripts/package" typescript; tools=$ROOT/clients/typescript/node_modules; echo '{}' > package.json
                npm install --offline --no-audit --no-fund --install-links "$tools/ws" ./*.tgz
                cp "$ROOT"/clients/typescript/tests/*.mts .
                python3 "$ROOT/clients/python/tests/manual.py" "$ROOT/docs"
                "$tools/.bin/tsc" --strict --module nodenext --target es2022 --typeRoots "$tools/@types" --types node ./*.mts"#,
            )
        })
    }

    /// Generates the three clients in a copy of `clients/LANGUAGE`, and compiles them with the script `build`.
    fn generated(language: &str, build: &str) -> Option<Self> {
        let need =
            "openapi-generator (apt-get install default-jdk-headless; pip install openapi-generator-cli)";
        has(need, "bash", &["-c", "python3 -c 'import openapi_generator_cli' && openapi-generator-cli version"]).then(|| {
            let binaries = crate::support::binaries().display();
            Self::by(&format!(
                r#"cp -r "$ROOT"/clients/{language}/. .; LOCKSTEP_BINARIES='{binaries}' "$ROOT/scripts/sdk" {language} .; {build}"#
            ))
        })
    }

    /// Runs the program that tests a generated client with its helper: against scripted responses, then against a cluster.
    fn check_helper(&self, program: &str, example: &str) {
        succeed(
            &mut self
                .shell(&format!(r#"python3 -B "$ROOT/clients/python/tests/helpers.py" {program} outcomes"#)),
        );
        run_under_kills(
            self.shell(&format!("{example} >&2; exec {program} failover")),
            &[Some("web-1"), Some("web-2")],
        );
    }

    fn by(script: &str) -> Self {
        let installation = Self(TempDir::new().unwrap());
        succeed(&mut installation.shell(script));
        installation
    }

    fn shell(&self, script: &str) -> Command {
        let (mut command, folder) = (Command::new("bash"), self.0.path());
        command.args(["-ec", script]).current_dir(folder).env("ROOT", repository());
        command.envs([("LOCKSTEP_PACKAGES", folder), ("PYTHONPATH", folder)]);
        command
    }
}

fn succeed(command: &mut Command) {
    assert!(command.status().unwrap().success(), "{command:?}");
}

/// Two web nodes, an instrument and two customers, and the variables that name them.
pub(crate) fn start_market() -> (Cluster, [(&'static str, String); 3]) {
    let cluster = Cluster::start(&LocalPlan { webs: 2, admin: true, ..LocalPlan::default() });
    let configuration = cluster.cluster.configuration();
    let webs = ["web-1", "web-2"].map(|name| configuration.node(name).unwrap());
    let instruct = |web: usize, path: &str, mut body: Value| {
        let address = webs[web].listeners.admin.unwrap().to_string().parse().unwrap();
        let operator = HttpClient { address, token: Some("test".to_owned()) };
        wait::until("the web node listens", || std::net::TcpStream::connect(address).is_ok());
        body["reason"] = json!("test");
        let response = operator.request_when_current("POST", &format!("/admin/v1/{path}"), &body.to_string());
        assert!(response.status < 300, "{path}: {}", response.body);
        response.body
    };
    instruct(1, "trust", json!({}));
    instruct(0, "trust", json!({}));
    instruct(0, "assets", json!({ "code": "BTC", "decimals": 8 }));
    let ticks = json!([{ "from": "0", "tick": "0.01" }, { "from": "1000", "tick": "0.5" }]);
    let tiers =
        json!([{ "makerFee": "0.003", "takerFee": "0.004" }, { "makerFee": "0.001", "takerFee": "0.002" }]);
    instruct(
        0,
        "instruments",
        json!({ "symbol": "XBT", "base": "BTC", "quote": "USD", "tick": "0.01", "lot": "0.01", "feeTiers": tiers, "corridor": "0" }),
    );
    instruct(0, "instruments/change", json!({ "symbol": "XBT", "ticks": ticks }));
    let [token, other] = ["me", "other"].map(|account| {
        let scopes = ["read", "trade", "transfer"];
        let created = instruct(0, "participants", json!({ "account": account, "verification": "verified", "scopes": scopes }));
        instruct(0, "participants/feeTier", json!({ "participant": created["participant"], "tier": 1 }));
        for asset in ["USD", "BTC"] {
            let id = format!("{account} {asset}");
            instruct(0, "movements", json!({ "type": "deposit", "account": account, "asset": asset, "amount": "1000000", "id": id }));
        }
        created["secret"].as_str().unwrap().to_owned()
    });
    let api = webs.map(|web| format!("http://{}", web.api.unwrap())).join(" ");
    (cluster, [("API", api), ("TOKEN", token), ("OTHER_TOKEN", other)])
}

/// The address of the first web node's administration API.
fn admin_address(cluster: &Cluster) -> String {
    let configuration = cluster.cluster.configuration();
    format!("http://{}", configuration.node("web-1").unwrap().listeners.admin.unwrap())
}

/// The process that is killed in each round: a web node, or else the leading sequencer.
const FIVE_KILLS: [Option<&str>; 5] = [Some("web-1"), None, Some("web-2"), None, Some("web-1")];

/// Kills a process in each round of the client, which checks its own results.
fn run_under_kills(mut client: Command, victims: &[Option<&str>]) {
    let (mut market, variables) = start_market();
    client.env("ADMIN", admin_address(&market));
    let cluster = &mut market.cluster;
    let mut client = client.envs(variables).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(client.stdout.take().unwrap()).lines().map(Result::unwrap);
    for web in victims {
        let leader = wait::found("a sequencer leads", || {
            cluster.poll().unwrap();
            cluster.board().leader().map(|status| cluster.board().name(status.node))
        });
        let victim = cluster.configuration().node(web.unwrap_or(&leader)).unwrap().clone();
        writeln!(client.stdin.as_ref().unwrap()).unwrap();
        assert_eq!(lines.next().as_deref(), Some("kill"));
        cluster.kill(&victim.name).unwrap();
        assert_eq!(lines.next().as_deref(), Some("done"));
        cluster.start_node(&victim).unwrap();
        cluster.wait_until_ready(&Shutdown::default()).unwrap();
    }
    assert!(client.wait().unwrap().success());
}

#[test]
fn their_types_and_calls_are_those_of_the_openapi_document() {
    if has_python() {
        let document = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&document, serde_json::to_vec(&web::published_openapi()).unwrap()).unwrap();
        succeed(Command::new(repository().join("clients/generate.py")).arg("--check").arg(document.path()));
    }
}

#[test]
fn the_python_client_has_each_request_executed_once_and_misses_nothing() {
    let Some(python) = Installation::python() else { return };
    run_under_kills(python.shell(r#"exec python3 "$ROOT/clients/python/tests/failover.py""#), &FIVE_KILLS);
}

#[test]
fn the_python_clients_report_the_outcome_of_scripted_responses() {
    if has("OpenSSL (apt-get install openssl)", "openssl", &["version"])
        && let Some(python) = Installation::python()
    {
        let script = r#"python3 "$ROOT/clients/python/tests/outcomes.py" "$ROOT/clients/outcomes.json""#;
        succeed(&mut python.shell(script));
    }
}

#[test]
fn the_python_clients_send_no_token_unencrypted_beyond_loopback() {
    if has("OpenSSL (apt-get install openssl)", "openssl", &["version"])
        && let Some(python) = Installation::python()
    {
        succeed(&mut python.shell(r#"python3 "$ROOT/clients/python/tests/encryption.py""#));
    }
}

#[test]
fn the_python_clients_work_in_scripts_under_gunicorn_and_in_fastapi() {
    let Some(python) = Installation::python() else { return };
    let (_market, variables) = start_market();
    let run = |program: &str| {
        let script = format!(r#"python3 "$ROOT"/clients/python/tests/{program}"#);
        succeed(python.shell(&script).envs(variables.clone()));
    };
    run("programs.py");
    let need = "gunicorn and FastAPI (pip install gunicorn fastapi uvicorn)";
    if has(need, "python3", &["-c", "import fastapi, gunicorn, uvicorn"]) {
        run("services.py gunicorn");
        run("services.py fastapi");
    }
}

#[test]
fn the_python_programs_of_the_manual_pass_pyright() {
    // Without Node.js, or without this variable, the launcher of pyright would go to the network.
    let pyright = "PYRIGHT_PYTHON_IGNORE_WARNINGS=1 python3 -m pyright";
    let check = format!("node --version && {pyright} --version");
    if has("pyright (apt-get install nodejs; pip install pyright)", "bash", &["-c", &check])
        && let Some(python) = Installation::python()
    {
        let extract = r#"python3 "$ROOT/clients/python/tests/manual.py" "$ROOT/docs""#;
        succeed(&mut python.shell(&format!("{extract}; {pyright} manual_*.py")));
    }
}

#[test]
fn the_typescript_client_has_each_request_executed_once_and_misses_nothing() {
    let Some(typescript) = Installation::typescript() else { return };
    succeed(&mut typescript.shell(r#"node outcomes.mjs "$ROOT/clients/outcomes.json""#));
    run_under_kills(typescript.shell("exec node failover.mjs"), &FIVE_KILLS);
}

#[test]
fn the_clients_list_trade_and_settle_contracts() {
    let programs = [
        (Installation::python(), r#"python3 "$ROOT/clients/python/tests/contracts.py""#),
        (Installation::typescript(), "node contracts.mjs"),
    ];
    let (market, variables) = start_market();
    for (installation, program) in programs {
        if let Some(installation) = installation {
            succeed(installation.shell(program).envs(variables.clone()).env("ADMIN", admin_address(&market)));
        }
    }
}

#[test]
fn the_generated_go_clients_compile_and_have_each_request_executed_once() {
    let build = "export GOPROXY=off GOTOOLCHAIN=local; mkdir bin; go build -buildvcs=false -o bin ./...; go build -buildvcs=false ./...";
    if has("Go 1.23 or later", "bash", &["-c", r"go version | grep -E 'go1\.(2[3-9]|[3-9][0-9])'"])
        && let Some(go) = Installation::generated("go", build)
    {
        go.check_helper("bin/conformance", "bin/example me XBT");
    }
}

#[test]
fn the_generated_java_clients_compile_and_have_each_request_executed_once() {
    // The generator's own jar contains Jackson, so the test needs no Maven repository.
    let annotations = "/usr/share/java/jakarta-annotation-api.jar";
    let build = format!(
        r#"generator=$(python3 -c 'import openapi_generator_cli as it; print(it.__path__[0])')
        echo "-cp classes:{annotations}:$generator/openapi-generator.jar" > options
        javac @options -proc:none -d classes $(find . -name '*.java')"#
    );
    let need = "Java 17 (apt-get install default-jdk-headless libjakarta-annotation-api-java)";
    if has(need, "bash", &["-c", &format!("javac -version && test -f {annotations}")])
        && let Some(java) = Installation::generated("java", &build)
    {
        java.check_helper("java @options Conformance", "java @options Example me XBT");
    }
}

#[test]
fn ccxt_has_the_base_asset_the_ticks_and_the_fees_of_the_exchange() {
    if has("ccxt (pip install ccxt)", "python3", &["-c", "import ccxt"])
        && let Some(python) = Installation::python()
    {
        let (_market, variables) = start_market();
        succeed(python.shell(r#"python3 "$ROOT/clients/python/tests/adapter.py""#).envs(variables));
    }
}

#[test]
fn freqtrade_buys_and_sells() {
    if has("Freqtrade (pipx install freqtrade)", "freqtrade", &["--version"])
        && let Some(python) = Installation::python()
    {
        let (_market, variables) = start_market();
        let script = r#"python3 "$ROOT/clients/python/tests/round_trip.py" "$(dirname "$(realpath "$(command -v freqtrade)")")/python3""#;
        succeed(python.shell(script).envs(variables));
    }
}

/// The tests of `examples/kv` run this client against a cluster.
#[test]
fn the_wheel_of_the_service_client_is_complete() {
    let check = "import flit_core, ssl, tomllib";
    if has("Python 3.11 with flit_core (pip install flit_core)", "python3", &["-c", check]) {
        Installation::by(
            r#"python3 -m zipfile --extract "$("$ROOT/scripts/package" service)" .
            test -f lockstep_service/py.typed
            python3 -c 'from lockstep_service import Client'"#,
        );
    }
}
