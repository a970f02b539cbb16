//! The fields of YARN's protocols that are used here, under their names in Hadoop 3.5. Enums are plain numbers.

/// Declares messages whose fields are `name: label kind type = tag`, as Protocol Buffers would write them.
macro_rules! messages {
    ($($name:ident { $($field:ident: $label:ident $kind:ident $type:ty = $tag:literal;)* })*) => {
        $(
            #[derive(Clone, PartialEq, prost::Message)]
            // Some hold tokens.
            #[prost(skip_debug)]
            pub struct $name {
                $(#[prost($kind, $label, tag = $tag)] pub $field: $type,)*
            }
        )*
    };
}

pub const ARCHIVE: i32 = 1;
pub const PRIVATE: i32 = 2;
pub const VIEW_APP: i32 = 1;
pub const MODIFY_APP: i32 = 2;
pub const APP_SUCCEEDED: i32 = 1;
pub const APP_FAILED: i32 = 2;
pub const APP_KILLED: i32 = 3;

messages! {
    Empty {}
    ApplicationId {
        id: required int32 i32 = 1;
        cluster_timestamp: required int64 i64 = 2;
    }
    ApplicationAttemptId {
        application_id: required message ApplicationId = 1;
        attempt_id: required int32 i32 = 2;
    }
    ContainerId {
        app_attempt_id: required message ApplicationAttemptId = 2;
        id: required int64 i64 = 3;
    }
    NodeId {
        host: required string String = 1;
        port: required int32 i32 = 2;
    }
    Resource {
        memory: required int64 i64 = 1;
        virtual_cores: required int32 i32 = 2;
    }
    Priority {
        priority: required int32 i32 = 1;
    }
    Token {
        identifier: required bytes Vec<u8> = 1;
        password: required bytes Vec<u8> = 2;
        kind: required string String = 3;
        service: required string String = 4;
    }
    Url {
        scheme: required string String = 1;
        host: optional string Option<String> = 2;
        port: required int32 i32 = 3;
        file: required string String = 4;
        user_info: optional string Option<String> = 5;
    }
    LocalResource {
        resource: required message Url = 1;
        size: required int64 i64 = 2;
        timestamp: required int64 i64 = 3;
        resource_type: required int32 i32 = 4;
        visibility: required int32 i32 = 5;
    }
    NamedLocalResource {
        key: required string String = 1;
        value: required message LocalResource = 2;
    }
    Variable {
        key: required string String = 1;
        value: required string String = 2;
    }
    ApplicationAcl {
        access_type: required int32 i32 = 1;
        acl: required string String = 2;
    }
    ContainerLaunchContext {
        local_resources: repeated message Vec<NamedLocalResource> = 1;
        tokens: required bytes Vec<u8> = 2;
        environment: repeated message Vec<Variable> = 4;
        command: repeated string Vec<String> = 5;
        application_acls: repeated message Vec<ApplicationAcl> = 6;
    }
    ResourceRequest {
        priority: required message Priority = 1;
        resource_name: required string String = 2;
        capability: required message Resource = 3;
        num_containers: required int32 i32 = 4;
        node_label_expression: optional string Option<String> = 6;
    }

    GetNewApplicationResponse {
        application_id: required message ApplicationId = 1;
        maximum_capability: required message Resource = 2;
    }
    ApplicationSubmissionContext {
        application_id: required message ApplicationId = 1;
        application_name: required string String = 2;
        queue: required string String = 3;
        priority: optional message Option<Priority> = 4;
        am_container_spec: required message ContainerLaunchContext = 5;
        max_app_attempts: required int32 i32 = 8;
        resource: required message Resource = 9;
        application_type: required string String = 10;
        application_tags: repeated string Vec<String> = 12;
        attempt_failures_validity_interval: optional int64 Option<i64> = 13;
        am_container_resource_request: repeated message Vec<ResourceRequest> = 17;
    }
    SubmitApplicationRequest {
        application_submission_context: required message ApplicationSubmissionContext = 1;
    }
    ApplicationRequest {
        application_id: required message ApplicationId = 1;
    }
    ApplicationReport {
        queue: required string String = 3;
        host: required string String = 5;
        rpc_port: required int32 i32 = 6;
        yarn_application_state: required int32 i32 = 8;
        diagnostics: required string String = 10;
        final_application_status: required int32 i32 = 13;
        original_tracking_url: required string String = 15;
        current_application_attempt_id: required message ApplicationAttemptId = 16;
    }
    GetApplicationReportResponse {
        application_report: required message ApplicationReport = 1;
    }
    KillApplicationResponse {
        is_kill_completed: required bool bool = 1;
    }

    RegisterApplicationMasterRequest {
        host: required string String = 1;
        rpc_port: required int32 i32 = 2;
        tracking_url: required string String = 3;
    }
    RegisterApplicationMasterResponse {
        maximum_capability: required message Resource = 1;
    }
    ResourceBlacklistRequest {
        blacklist_additions: repeated string Vec<String> = 1;
    }
    AllocateRequest {
        ask: repeated message Vec<ResourceRequest> = 1;
        release: repeated message Vec<ContainerId> = 2;
        blacklist_request: required message ResourceBlacklistRequest = 3;
        response_id: required int32 i32 = 4;
        progress: required float f32 = 5;
    }
    Container {
        id: required message ContainerId = 1;
        node_id: required message NodeId = 2;
        priority: required message Priority = 5;
        container_token: required message Token = 6;
    }
    ContainerStatus {
        container_id: required message ContainerId = 1;
        diagnostics: required string String = 3;
        exit_status: optional int32 Option<i32> = 4;
    }
    NmToken {
        node_id: required message NodeId = 1;
        token: required message Token = 2;
    }
    AllocateResponse {
        response_id: required int32 i32 = 2;
        allocated_containers: repeated message Vec<Container> = 3;
        completed_container_statuses: repeated message Vec<ContainerStatus> = 4;
        limit: optional message Option<Resource> = 5;
        nm_tokens: repeated message Vec<NmToken> = 9;
        am_rm_token: optional message Option<Token> = 12;
    }
    FinishApplicationMasterRequest {
        diagnostics: required string String = 1;
        final_application_status: required int32 i32 = 3;
    }
    FinishApplicationMasterResponse {
        is_unregistered: required bool bool = 1;
    }

    StartContainerRequest {
        container_launch_context: required message ContainerLaunchContext = 1;
        container_token: required message Token = 2;
    }
    StartContainersRequest {
        start_container_request: repeated message Vec<StartContainerRequest> = 1;
    }
    SerializedException {
        message: required string String = 1;
    }
    ContainerException {
        exception: required message SerializedException = 2;
    }
    StartContainersResponse {
        failed_requests: repeated message Vec<ContainerException> = 3;
    }
}

impl From<Token> for hadoop_native::security::user::Token {
    fn from(token: Token) -> Self {
        Self::new(token.identifier, token.password, token.kind, token.service)
    }
}

impl NodeId {
    pub fn address(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }
}

impl ContainerId {
    /// As `yarn logs -containerId` takes it. The upper 24 bits count the ResourceManager's restarts.
    pub fn name(&self) -> String {
        let ApplicationAttemptId { application_id, attempt_id } = &self.app_attempt_id;
        let epoch = match self.id >> 40 {
            0 => String::new(),
            epoch => format!("e{epoch:02}_"),
        };
        let number = self.id & ((1 << 40) - 1);
        format!(
            "container_{epoch}{}_{:04}_{attempt_id:02}_{number:06}",
            application_id.cluster_timestamp, application_id.id
        )
    }
}
