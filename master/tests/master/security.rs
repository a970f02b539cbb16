//! A master with security: who is refused at each of its ports, and in which words.

use crate::harness::{FakeWorker, Master, client_spec, soon};
use firesteel_proto::channel::{Credentials, connect_peer};
use firesteel_proto::masters::Masters;
use firesteel_proto::v1;
use firesteel_proto::v1::client_client::ClientClient;
use firesteel_proto::v1::drivers_client::DriversClient;
use firesteel_proto::v1::fleet_client::FleetClient;
use firesteel_proto::v1::masters_client::MastersClient;
use firesteel_proto::v1::peers_client::PeersClient;
use firesteel_security::{
    Access, Authority, ClientTls, Identity, MASTERS_NAME, MasterSecurity, Roots, User, UserSecurity,
    Validity, WORKERS_NAME, WorkerSecurity, add_token, init, revoke_token,
};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tonic::{Code, Status};

pub struct Secured {
    pub master: Master,
    dir: TempDir,
}

impl Secured {
    pub async fn start() -> Self {
        let dir = tempfile::tempdir().unwrap();
        init(dir.path(), &[]).unwrap();
        let own = dir.path().join("master").display().to_string();
        Self { master: Master::start_with(&["--security-dir", &own]).await, dir }
    }

    pub fn user(&self, name: &str) -> Credentials {
        let user = UserSecurity::load(&self.dir.path().join(name)).unwrap();
        Credentials { tls: Some(user.to_masters), token: Some(user.token) }
    }

    pub fn worker(&self) -> Credentials {
        Credentials::tls(WorkerSecurity::load(&self.dir.path().join("worker")).unwrap().to_masters)
    }

    /// With a certificate that the workers' authority has signed for another time.
    fn expired_worker(&self) -> Credentials {
        let read = |name: &str| std::fs::read_to_string(self.dir.path().join(name)).unwrap();
        let key = read("authority/workers-key.pem");
        let workers = Authority::of_pem("Firesteel workers", Validity::days(1), &key).unwrap();
        let issued = workers.issue(&[WORKERS_NAME], Validity::expired()).unwrap();
        let own = Identity::from_pem(issued.certificate.as_bytes(), issued.key.as_bytes()).unwrap();
        let masters = Roots::from_pem(read("worker/masters.pem").as_bytes()).unwrap();
        Credentials::tls(ClientTls::new(&masters, Some(&own), MASTERS_NAME).unwrap())
    }

    pub async fn as_(&mut self, credentials: Credentials) -> &Master {
        self.master.credentials = credentials;
        &self.master
    }

    /// Why the masters cannot be asked.
    async fn cannot_ask(&self, credentials: Credentials) -> (String, String) {
        let url = format!("firesteel://{}", self.master.address).parse().unwrap();
        let error = Masters::with(&url, credentials).leader().await.unwrap_err();
        (error.to_string(), error.hint().to_owned())
    }
}

fn code<T>(answer: Result<T, Status>) -> Code {
    answer.err().map_or(Code::Ok, |status| status.code())
}

/// What listing, killing and draining are answered.
async fn tries(master: &Master) -> [Code; 3] {
    let channel = master.channel().await;
    let list = ClientClient::new(channel.clone()).list_applications(v1::ListApplicationsRequest {}).await;
    let drain = v1::DrainWorkerRequest { worker: "none".into(), user: String::new() };
    let drain = FleetClient::new(channel).drain_worker(drain).await;
    [code(list), code(master.kill("none").await), code(drain)]
}

#[tokio::test]
async fn each_access_opens_what_it_says() {
    let mut secured = Secured::start().await;
    let gone = User { name: "gone".into(), access: Access::Admin, until: None };
    add_token(secured.dir.path(), gone).unwrap();
    let gone = secured.user("gone");
    revoke_token(secured.dir.path(), "gone").unwrap();
    let late = User { name: "late".into(), access: Access::Admin, until: Some(1) };
    add_token(secured.dir.path(), late).unwrap();
    let late = secured.user("late");
    let (no, denied, reached) = (Code::Unauthenticated, Code::PermissionDenied, Code::NotFound);
    let nobody = Credentials { token: None, ..secured.user("view") };
    for (credentials, expected) in [
        (secured.user("view"), [Code::Ok, denied, denied]),
        (secured.user("operate"), [Code::Ok, reached, denied]),
        (secured.user("admin"), [Code::Ok, reached, reached]),
        (nobody, [no; 3]),
        (gone, [no; 3]),
        (late, [no; 3]),
        // A certificate is no person's token.
        (secured.worker(), [no; 3]),
    ] {
        let name = format!("{credentials:?}");
        assert_eq!(tries(secured.as_(credentials).await).await, expected, "{name}");
    }
    let view = secured.user("view");
    let refused = secured.as_(view).await.kill("x").await.unwrap_err();
    assert!(
        refused.message().contains("view may view") && refused.message().contains("\nhint: "),
        "{refused}"
    );

    let trail = std::fs::read_to_string(secured.master.data_dir().join("data/audit.jsonl")).unwrap();
    let told = |words: &[&str]| trail.lines().any(|line| words.iter().all(|word| line.contains(word)));
    assert!(told(&[r#""principal":"operate""#, r#""action":"kill""#, "none"]), "{trail}");
    assert!(told(&[r#""principal":"view""#, "Client/KillApplication", "127.0.0.1"]), "{trail}");
    assert!(told(&["expired"]) && told(&["not known"]), "{trail}");
    let token = secured.user("admin").token.unwrap();
    assert!(!trail.contains(token.expose()));
}

/// Whoever knows a key does not get the token that goes with it.
#[tokio::test]
async fn an_application_is_its_submitters_whoever_it_says() {
    let mut secured = Secured::start().await;
    let eve = User { name: "eve".into(), access: Access::Operate, until: None };
    add_token(secured.dir.path(), eve).unwrap();
    let (ana, eve) = (secured.user("operate"), secured.user("eve"));
    let spec = || v1::ApplicationSpec { user: "somebody".into(), ..client_spec(1) };
    let submit = async |master: &Master| {
        let request = v1::SubmitApplicationRequest {
            spec: Some(spec()),
            key: "nightly".into(),
            ticket: 0,
            timeout_ms: 0,
            proxy_user: String::new(),
        };
        master.client().await.submit_application(request).await.map(tonic::Response::into_inner)
    };
    let first = submit(secured.as_(ana.clone()).await).await.unwrap();
    let again = submit(&secured.master).await.unwrap();
    assert!(again.existed && again.token == first.token, "its own is handed out again");
    assert_eq!(secured.master.status(&first.application_id).await.spec.unwrap().user, "operate");
    let refused = submit(secured.as_(eve).await).await.unwrap_err();
    assert!(refused.message().contains("nightly"), "{refused}");
    assert!(!format!("{refused:?}").contains(&first.token));
}

/// What a caller that proves nothing can make a master hold is bounded before anything is read.
#[tokio::test]
async fn a_connection_may_open_so_many_streams() {
    const SETTINGS: u8 = 4;
    const MAX_CONCURRENT_STREAMS: u16 = 3;
    let master = Master::start().await;
    let mut stream = tokio::net::TcpStream::connect(&master.address).await.unwrap();
    stream.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0").await.unwrap();
    let mut head = [0; 9];
    stream.read_exact(&mut head).await.unwrap();
    assert_eq!(head[3], SETTINGS);
    let mut settings = vec![0; usize::from(head[1]) << 8 | usize::from(head[2])];
    stream.read_exact(&mut settings).await.unwrap();
    let settings: Vec<(u16, u32)> = settings
        .as_chunks::<6>()
        .0
        .iter()
        .map(|pair| {
            let name = u16::from_be_bytes([pair[0], pair[1]]);
            (name, u32::from_be_bytes([pair[2], pair[3], pair[4], pair[5]]))
        })
        .collect();
    assert!(settings.contains(&(MAX_CONCURRENT_STREAMS, 256)), "{settings:?}");
}

/// They say who they are in the message, which has to be read for that.
#[tokio::test]
async fn who_proves_nothing_is_heard_up_to_a_bound() {
    let mut secured = Secured::start().await;
    let nobody = Credentials { token: None, ..secured.user("view") };
    let channel = secured.as_(nobody).await.channel().await;
    let claim = |bytes: usize| v1::FinishRequest {
        application_id: "app-20260101000000-0001".into(),
        token: "guess".into(),
        success: true,
        message: "x".repeat(bytes),
        progress: None,
    };
    let finish = |bytes: usize| {
        let mut client = DriversClient::new(channel.clone());
        async move { code(client.finish(claim(bytes)).await) }
    };
    // Large pictures of jobs still come through.
    let answers = futures::future::join_all((0..2).map(|_| finish(15 << 20))).await;
    assert_eq!(answers, [Code::PermissionDenied; 2]);
    assert_eq!(finish(17 << 20).await, Code::OutOfRange);
}

#[tokio::test]
async fn a_revoked_token_ends_open_streams_and_nobody_elses() {
    let mut secured = Secured::start().await;
    let user = User { name: "leaving".into(), access: Access::View, until: None };
    add_token(secured.dir.path(), user).unwrap();
    let (leaving, operate) = (secured.user("leaving"), secured.user("operate"));
    let app = secured.as_(operate.clone()).await.submit(client_spec(1)).await.unwrap();
    let mut own = secured.master.watch(&app.application_id).await.unwrap();
    let mut theirs = secured.as_(leaving).await.watch(&app.application_id).await.unwrap();
    secured.master.next(&mut theirs).await;
    secured.master.next(&mut own).await;

    revoke_token(secured.dir.path(), "leaving").unwrap();
    let end = soon("the end of the stream", theirs.message()).await.unwrap_err();
    assert_eq!(end.code(), Code::Unauthenticated, "{end}");
    assert!(end.message().contains("revoked") && end.message().contains("\nhint: "), "{end}");
    secured.as_(operate).await.kill(&app.application_id).await.unwrap();
    let state = v1::ApplicationState::Killed;
    secured.master.until(&mut own, |status| status.state() == state).await;
    let trail = std::fs::read_to_string(secured.master.data_dir().join("data/audit.jsonl")).unwrap();
    let told = |line: &str| line.contains("Client/WatchApplication") && line.contains("leaving");
    assert!(trail.lines().any(told), "{trail}");
}

#[tokio::test]
async fn a_guessed_token_of_an_application_is_in_the_audit_trail_and_cannot_fill_it() {
    let mut secured = Secured::start().await;
    let operate = secured.user("operate");
    let app = secured.as_(operate).await.submit(client_spec(1)).await.unwrap();
    let guess = v1::SubmitApplicationResponse { token: "guess".into(), ..app.clone() };
    assert_eq!(code(secured.master.driver(&guess).await.map(drop)), Code::PermissionDenied);
    for _ in 0..100 {
        assert_eq!(code(secured.master.finish(&guess, true).await), Code::PermissionDenied);
    }
    let trail = std::fs::read_to_string(secured.master.data_dir().join("data/audit.jsonl")).unwrap();
    let tried = |method: &str| {
        let told = |line: &&str| [method, &app.application_id, "127.0.0.1"].iter().all(|w| line.contains(w));
        trail.lines().filter(told).count()
    };
    assert_eq!(tried("Drivers/Attach"), 1, "{trail}");
    let finish = tried("Drivers/Finish");
    assert!((1..100).contains(&finish), "{finish}");
    assert!(!trail.contains("guess") && !trail.contains(&app.token));
    secured.master.driver(&app).await.unwrap();
}

#[tokio::test]
async fn only_workers_attach_as_workers() {
    let mut secured = Secured::start().await;
    let admin = secured.user("admin");
    let refused = FakeWorker::attach(secured.as_(admin).await, "worker-1", 1).await.err().unwrap();
    assert_eq!(refused.code(), Code::Unauthenticated);
    assert!(refused.message().contains("--security-dir"), "{refused}");
    let worker = secured.worker();
    assert!(FakeWorker::attach(secured.as_(worker).await, "worker-1", 1).await.is_ok());
}

#[tokio::test]
async fn the_client_port_says_why_it_is_not_understood() {
    let secured = Secured::start().await;
    let (plain, hint) = secured.cannot_ask(Credentials::default()).await;
    assert!(plain.contains("takes only TLS") && hint.contains("--security-dir"), "{plain} {hint}");
    let (expired, hint) = secured.cannot_ask(secured.expired_worker()).await;
    assert!(expired.contains("refuses our certificate, which has expired"), "{expired}");
    assert!(hint.contains("--renew"), "{hint}");
    let other = tempfile::tempdir().unwrap();
    init(other.path(), &[]).unwrap();
    let stranger = WorkerSecurity::load(&other.path().join("worker")).unwrap().to_masters;
    let (stranger, _) = secured.cannot_ask(Credentials::tls(stranger)).await;
    assert!(stranger.contains("its certificate is of another authority"), "{stranger}");
    let open = Master::start().await;
    let url = format!("firesteel://{}", open.address).parse().unwrap();
    let error = Masters::with(&url, secured.user("view")).leader().await.unwrap_err();
    assert!(error.to_string().contains("does not speak TLS"), "{error}");
    assert!(error.hint().contains("--security-dir none"), "{}", error.hint());
}

#[tokio::test]
async fn only_masters_reach_the_port_for_masters() {
    let secured = Secured::start().await;
    let view =
        firesteel_proto::channel::connect(&secured.master.address, &secured.user("view")).await.unwrap();
    let members =
        MastersClient::new(view).list_members(v1::ListMembersRequest {}).await.unwrap().into_inner();
    let address = members.members[0].raft_address.clone();
    let own = MasterSecurity::load(&secured.dir.path().join("master")).unwrap();
    let discover = async |tls: Option<&ClientTls>| {
        let channel = connect_peer(&address, tls).await.map_err(|error| error.to_string())?;
        let answer = PeersClient::new(channel).discover(v1::DiscoverRequest {}).await;
        answer.map(|answer| answer.into_inner().raft_id).map_err(|status| status.to_string())
    };
    assert!(discover(Some(&own.to_masters)).await.unwrap() > 0);
    let worker = discover(secured.worker().tls.as_ref()).await.unwrap_err();
    assert!(worker.contains("refuses our certificate"), "{worker}");
    let bare = discover(secured.user("admin").tls.as_ref()).await.unwrap_err();
    assert!(bare.contains("requires a certificate"), "{bare}");
    assert!(discover(None).await.is_err());
}

#[tokio::test]
async fn the_page_is_served_over_tls_alone() {
    let secured = Secured::start().await;
    let view =
        firesteel_proto::channel::connect(&secured.master.address, &secured.user("view")).await.unwrap();
    let members =
        MastersClient::new(view).list_members(v1::ListMembersRequest {}).await.unwrap().into_inner();
    let address = members.members[0].ui_url.strip_prefix("https://").unwrap().to_owned();
    let mut plain = tokio::net::TcpStream::connect(&address).await.unwrap();
    plain.write_all(b"GET /healthz HTTP/1.1\r\nhost: localhost\r\n\r\n").await.unwrap();
    let mut answer = Vec::new();
    let _ = plain.read_to_end(&mut answer).await;
    assert!(!answer.starts_with(b"HTTP"), "{answer:?}");
}
