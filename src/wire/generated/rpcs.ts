// Generated from proto/ by scripts/generators/protos.mjs.

import * as admin from './admin.js'
import * as command from './command.js'
import * as common from './common.js'
import * as control from './control.js'
import * as dcb from './dcb.js'
import * as erasure from './erasure.js'
import * as eventExport from './event-export.js'
import * as eventImport from './event-import.js'
import * as event from './event.js'
import * as googleProtobufEmpty from './google/protobuf/empty.js'
import * as license from './license.js'
import * as persistentStreams from './persistent-streams.js'
import * as query from './query.js'
import * as receipts from './receipts.js'
import * as schedules from './schedules.js'
import * as states from './states.js'
import * as streamControl from './stream-control.js'

export interface Codec<T> {
  encode(message: T): { finish(): Uint8Array }
  decode(bytes: Uint8Array): T
}

/** One method of a gRPC service. */
export interface Rpc<Request, Response> {
  readonly path: string
  /** Whether both the requests and the responses are streams. */
  readonly isDuplex: boolean
  readonly request: Codec<Request>
  readonly response: Codec<Response>
}

function rpc<Request, Response>(
  path: string,
  isDuplex: boolean,
  request: Codec<Request>,
  response: Codec<Response>
): Rpc<Request, Response> {
  return { path, isDuplex, request, response }
}

/** Every rpc of the protocol, by service and method. */
export const rpcs = {
  ApplicationAdminService: {
    CreateOrUpdateApplication: rpc('/io.axoniq.axonserver.grpc.admin.ApplicationAdminService/CreateOrUpdateApplication', false, admin.ApplicationRequest, admin.Token),
    DeleteApplication: rpc('/io.axoniq.axonserver.grpc.admin.ApplicationAdminService/DeleteApplication', false, admin.ApplicationId, googleProtobufEmpty.Empty),
    GetApplication: rpc('/io.axoniq.axonserver.grpc.admin.ApplicationAdminService/GetApplication', false, admin.ApplicationId, admin.ApplicationOverview),
    GetApplications: rpc('/io.axoniq.axonserver.grpc.admin.ApplicationAdminService/GetApplications', false, googleProtobufEmpty.Empty, admin.ApplicationOverview),
    RefreshToken: rpc('/io.axoniq.axonserver.grpc.admin.ApplicationAdminService/RefreshToken', false, admin.ApplicationId, admin.Token),
    GetConnectedApplicationsByContext: rpc('/io.axoniq.axonserver.grpc.admin.ApplicationAdminService/GetConnectedApplicationsByContext', false, admin.ContextId, admin.ConnectedApplicationOverview)
  },
  AuthenticationService: {
    AuthenticateUser: rpc('/io.axoniq.axonserver.grpc.admin.AuthenticationService/AuthenticateUser', false, admin.AuthenticateUserRequest, admin.UserRoles),
    AuthenticateToken: rpc('/io.axoniq.axonserver.grpc.admin.AuthenticationService/AuthenticateToken', false, admin.Token, admin.ApplicationRoles)
  },
  ContextAdminService: {
    CreateContext: rpc('/io.axoniq.axonserver.grpc.admin.ContextAdminService/CreateContext', false, admin.CreateContextRequest, googleProtobufEmpty.Empty),
    UpdateContextProperties: rpc('/io.axoniq.axonserver.grpc.admin.ContextAdminService/UpdateContextProperties', false, admin.UpdateContextPropertiesRequest, googleProtobufEmpty.Empty),
    DeleteContext: rpc('/io.axoniq.axonserver.grpc.admin.ContextAdminService/DeleteContext', false, admin.DeleteContextRequest, googleProtobufEmpty.Empty),
    GetContext: rpc('/io.axoniq.axonserver.grpc.admin.ContextAdminService/GetContext', false, admin.GetContextRequest, admin.ContextOverview),
    GetContexts: rpc('/io.axoniq.axonserver.grpc.admin.ContextAdminService/GetContexts', false, googleProtobufEmpty.Empty, admin.ContextOverview),
    SubscribeContextUpdates: rpc('/io.axoniq.axonserver.grpc.admin.ContextAdminService/SubscribeContextUpdates', false, googleProtobufEmpty.Empty, admin.ContextUpdate)
  },
  EventProcessorAdminService: {
    PauseEventProcessor: rpc('/io.axoniq.axonserver.grpc.admin.EventProcessorAdminService/PauseEventProcessor', false, admin.EventProcessorIdentifier, admin.AdminActionResult),
    StartEventProcessor: rpc('/io.axoniq.axonserver.grpc.admin.EventProcessorAdminService/StartEventProcessor', false, admin.EventProcessorIdentifier, admin.AdminActionResult),
    SplitEventProcessor: rpc('/io.axoniq.axonserver.grpc.admin.EventProcessorAdminService/SplitEventProcessor', false, admin.EventProcessorIdentifier, admin.AdminActionResult),
    MergeEventProcessor: rpc('/io.axoniq.axonserver.grpc.admin.EventProcessorAdminService/MergeEventProcessor', false, admin.EventProcessorIdentifier, admin.AdminActionResult),
    MoveEventProcessorSegment: rpc('/io.axoniq.axonserver.grpc.admin.EventProcessorAdminService/MoveEventProcessorSegment', false, admin.MoveSegment, admin.AdminActionResult),
    GetAllEventProcessors: rpc('/io.axoniq.axonserver.grpc.admin.EventProcessorAdminService/GetAllEventProcessors', false, googleProtobufEmpty.Empty, admin.EventProcessor),
    GetEventProcessorsByComponent: rpc('/io.axoniq.axonserver.grpc.admin.EventProcessorAdminService/GetEventProcessorsByComponent', false, common.Component, admin.EventProcessor),
    LoadBalanceProcessor: rpc('/io.axoniq.axonserver.grpc.admin.EventProcessorAdminService/LoadBalanceProcessor', false, admin.LoadBalanceRequest, googleProtobufEmpty.Empty),
    SetAutoLoadBalanceStrategy: rpc('/io.axoniq.axonserver.grpc.admin.EventProcessorAdminService/SetAutoLoadBalanceStrategy', false, admin.LoadBalanceRequest, googleProtobufEmpty.Empty),
    GetBalancingStrategies: rpc('/io.axoniq.axonserver.grpc.admin.EventProcessorAdminService/GetBalancingStrategies', false, googleProtobufEmpty.Empty, admin.LoadBalancingStrategy)
  },
  ReplicationGroupAdminService: {
    GetNodes: rpc('/io.axoniq.axonserver.grpc.admin.ReplicationGroupAdminService/GetNodes', false, googleProtobufEmpty.Empty, admin.NodeOverview),
    CreateReplicationGroup: rpc('/io.axoniq.axonserver.grpc.admin.ReplicationGroupAdminService/CreateReplicationGroup', false, admin.CreateReplicationGroupRequest, googleProtobufEmpty.Empty),
    GetReplicationGroups: rpc('/io.axoniq.axonserver.grpc.admin.ReplicationGroupAdminService/GetReplicationGroups', false, googleProtobufEmpty.Empty, admin.ReplicationGroupOverview),
    GetReplicationGroup: rpc('/io.axoniq.axonserver.grpc.admin.ReplicationGroupAdminService/GetReplicationGroup', false, admin.GetReplicationGroupRequest, admin.ReplicationGroupOverview),
    DeleteReplicationGroup: rpc('/io.axoniq.axonserver.grpc.admin.ReplicationGroupAdminService/DeleteReplicationGroup', false, admin.DeleteReplicationGroupRequest, googleProtobufEmpty.Empty),
    AddNodeToReplicationGroup: rpc('/io.axoniq.axonserver.grpc.admin.ReplicationGroupAdminService/AddNodeToReplicationGroup', false, admin.JoinReplicationGroup, googleProtobufEmpty.Empty),
    RemoveNodeFromReplicationGroup: rpc('/io.axoniq.axonserver.grpc.admin.ReplicationGroupAdminService/RemoveNodeFromReplicationGroup', false, admin.LeaveReplicationGroup, googleProtobufEmpty.Empty)
  },
  UserAdminService: {
    CreateOrUpdateUser: rpc('/io.axoniq.axonserver.grpc.admin.UserAdminService/CreateOrUpdateUser', false, admin.CreateOrUpdateUserRequest, googleProtobufEmpty.Empty),
    DeleteUser: rpc('/io.axoniq.axonserver.grpc.admin.UserAdminService/DeleteUser', false, admin.DeleteUserRequest, googleProtobufEmpty.Empty),
    GetUsers: rpc('/io.axoniq.axonserver.grpc.admin.UserAdminService/GetUsers', false, googleProtobufEmpty.Empty, admin.UserOverview)
  },
  CommandService: {
    OpenStream: rpc('/io.axoniq.axonserver.grpc.command.CommandService/OpenStream', true, command.CommandProviderOutbound, command.CommandProviderInbound),
    Dispatch: rpc('/io.axoniq.axonserver.grpc.command.CommandService/Dispatch', false, command.Command, command.CommandResponse)
  },
  PlatformService: {
    GetPlatformServer: rpc('/io.axoniq.axonserver.grpc.control.PlatformService/GetPlatformServer', false, control.ClientIdentification, control.PlatformInfo),
    OpenStream: rpc('/io.axoniq.axonserver.grpc.control.PlatformService/OpenStream', true, control.PlatformInboundInstruction, control.PlatformOutboundInstruction)
  },
  DcbEventScheduler: {
    ScheduleEvent: rpc('/io.axoniq.axonserver.grpc.event.dcb.DcbEventScheduler/ScheduleEvent', false, dcb.ScheduleEventRequest, dcb.ScheduleToken),
    RescheduleEvent: rpc('/io.axoniq.axonserver.grpc.event.dcb.DcbEventScheduler/RescheduleEvent', false, dcb.RescheduleEventRequest, dcb.ScheduleToken),
    CancelScheduledEvent: rpc('/io.axoniq.axonserver.grpc.event.dcb.DcbEventScheduler/CancelScheduledEvent', false, dcb.CancelScheduledEventRequest, common.InstructionAck)
  },
  DcbEventStore: {
    Append: rpc('/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore/Append', false, dcb.AppendEventsRequest, dcb.AppendEventsResponse),
    Source: rpc('/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore/Source', false, dcb.SourceEventsRequest, dcb.SourceEventsResponse),
    Stream: rpc('/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore/Stream', false, dcb.StreamEventsRequest, dcb.StreamEventsResponse),
    GetHead: rpc('/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore/GetHead', false, dcb.GetHeadRequest, dcb.GetHeadResponse),
    GetTail: rpc('/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore/GetTail', false, dcb.GetTailRequest, dcb.GetTailResponse),
    GetSequenceAt: rpc('/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore/GetSequenceAt', false, dcb.GetSequenceAtRequest, dcb.GetSequenceAtResponse),
    AddTags: rpc('/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore/AddTags', false, dcb.AddTagsRequest, dcb.AddTagsResponse),
    RemoveTags: rpc('/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore/RemoveTags', false, dcb.RemoveTagsRequest, dcb.RemoveTagsResponse),
    GetTags: rpc('/io.axoniq.axonserver.grpc.event.dcb.DcbEventStore/GetTags', false, dcb.GetTagsRequest, dcb.GetTagsResponse)
  },
  DcbSnapshotStore: {
    Add: rpc('/io.axoniq.axonserver.grpc.event.dcb.DcbSnapshotStore/Add', false, dcb.AddSnapshotRequest, dcb.AddSnapshotResponse),
    Delete: rpc('/io.axoniq.axonserver.grpc.event.dcb.DcbSnapshotStore/Delete', false, dcb.DeleteSnapshotsRequest, dcb.DeleteSnapshotsResponse),
    List: rpc('/io.axoniq.axonserver.grpc.event.dcb.DcbSnapshotStore/List', false, dcb.ListSnapshotsRequest, dcb.ListSnapshotsResponse),
    GetLast: rpc('/io.axoniq.axonserver.grpc.event.dcb.DcbSnapshotStore/GetLast', false, dcb.GetLastSnapshotRequest, dcb.GetLastSnapshotResponse)
  },
  SnapshottedDcbEventStore: {
    Source: rpc('/io.axoniq.axonserver.grpc.event.dcb.SnapshottedDcbEventStore/Source', false, dcb.SnapshottedSourceRequest, dcb.SnapshottedSourceEventsResponse)
  },
  Erasure: {
    ReadEvents: rpc('/myelin.Erasure/ReadEvents', false, erasure.ReadEventsRequest, erasure.StoredItem),
    ListCopies: rpc('/myelin.Erasure/ListCopies', false, erasure.ListCopiesRequest, erasure.StoredItem),
    UpdateScheduledEvent: rpc('/myelin.Erasure/UpdateScheduledEvent', false, erasure.StoredItem, erasure.ErasureResponse),
    DeleteDcbSnapshots: rpc('/myelin.Erasure/DeleteDcbSnapshots', false, erasure.StoredItem, erasure.ErasureResponse)
  },
  PersonalData: {
    Erase: rpc('/myelin.PersonalData/Erase', false, erasure.EraseRequest, erasure.EraseResponse)
  },
  EventExport: {
    Read: rpc('/myelin.EventExport/Read', false, eventExport.ExportRequest, eventExport.ExportedEvent),
    ListEncryptedFields: rpc('/myelin.EventExport/ListEncryptedFields', false, eventExport.ListEncryptedFieldsRequest, eventExport.EncryptedFields)
  },
  EventImport: {
    AppendAt: rpc('/myelin.EventImport/AppendAt', false, eventImport.AppendAtRequest, eventImport.AppendAtResponse)
  },
  EventScheduler: {
    ScheduleEvent: rpc('/io.axoniq.axonserver.grpc.event.EventScheduler/ScheduleEvent', false, event.ScheduleEventRequest, event.ScheduleToken),
    RescheduleEvent: rpc('/io.axoniq.axonserver.grpc.event.EventScheduler/RescheduleEvent', false, event.RescheduleEventRequest, event.ScheduleToken),
    CancelScheduledEvent: rpc('/io.axoniq.axonserver.grpc.event.EventScheduler/CancelScheduledEvent', false, event.CancelScheduledEventRequest, common.InstructionAck)
  },
  EventStore: {
    AppendEvent: rpc('/io.axoniq.axonserver.grpc.event.EventStore/AppendEvent', false, event.Event, event.ConfirmationWithConsistencyMarker),
    AppendSnapshot: rpc('/io.axoniq.axonserver.grpc.event.EventStore/AppendSnapshot', false, event.Event, event.Confirmation),
    ListAggregateEvents: rpc('/io.axoniq.axonserver.grpc.event.EventStore/ListAggregateEvents', false, event.GetAggregateEventsRequest, event.Event),
    ListAggregateSnapshots: rpc('/io.axoniq.axonserver.grpc.event.EventStore/ListAggregateSnapshots', false, event.GetAggregateSnapshotsRequest, event.Event),
    ListEvents: rpc('/io.axoniq.axonserver.grpc.event.EventStore/ListEvents', true, event.GetEventsRequest, event.EventWithToken),
    ReadHighestSequenceNr: rpc('/io.axoniq.axonserver.grpc.event.EventStore/ReadHighestSequenceNr', false, event.ReadHighestSequenceNrRequest, event.ReadHighestSequenceNrResponse),
    QueryEvents: rpc('/io.axoniq.axonserver.grpc.event.EventStore/QueryEvents', true, event.QueryEventsRequest, event.QueryEventsResponse),
    GetFirstToken: rpc('/io.axoniq.axonserver.grpc.event.EventStore/GetFirstToken', false, event.GetFirstTokenRequest, event.TrackingToken),
    GetLastToken: rpc('/io.axoniq.axonserver.grpc.event.EventStore/GetLastToken', false, event.GetLastTokenRequest, event.TrackingToken),
    GetTokenAt: rpc('/io.axoniq.axonserver.grpc.event.EventStore/GetTokenAt', false, event.GetTokenAtRequest, event.TrackingToken)
  },
  EventTransformationService: {
    Transformations: rpc('/io.axoniq.axonserver.grpc.event.EventTransformationService/Transformations', false, googleProtobufEmpty.Empty, event.Transformation),
    StartTransformation: rpc('/io.axoniq.axonserver.grpc.event.EventTransformationService/StartTransformation', false, event.StartTransformationRequest, event.TransformationId),
    TransformEvents: rpc('/io.axoniq.axonserver.grpc.event.EventTransformationService/TransformEvents', true, event.TransformRequest, event.TransformRequestAck),
    CancelTransformation: rpc('/io.axoniq.axonserver.grpc.event.EventTransformationService/CancelTransformation', false, event.TransformationId, googleProtobufEmpty.Empty),
    ApplyTransformation: rpc('/io.axoniq.axonserver.grpc.event.EventTransformationService/ApplyTransformation', false, event.ApplyTransformationRequest, googleProtobufEmpty.Empty),
    Compact: rpc('/io.axoniq.axonserver.grpc.event.EventTransformationService/Compact', false, event.CompactionRequest, googleProtobufEmpty.Empty)
  },
  LicenseService: {
    GetLicense: rpc('/io.axoniq.axonserver.grpc.license.LicenseService/GetLicense', false, license.GetLicenseRequest, license.GetLicenseResponse)
  },
  PersistentStreamService: {
    CreateStream: rpc('/io.axoniq.axonserver.grpc.streams.PersistentStreamService/CreateStream', false, persistentStreams.CreateStreamRequest, persistentStreams.CreateStreamResponse),
    OpenStream: rpc('/io.axoniq.axonserver.grpc.streams.PersistentStreamService/OpenStream', true, persistentStreams.StreamRequest, persistentStreams.StreamSignal),
    DeleteStream: rpc('/io.axoniq.axonserver.grpc.streams.PersistentStreamService/DeleteStream', false, persistentStreams.DeleteStreamRequest, googleProtobufEmpty.Empty),
    UpdateStream: rpc('/io.axoniq.axonserver.grpc.streams.PersistentStreamService/UpdateStream', false, persistentStreams.UpdateStreamRequest, googleProtobufEmpty.Empty),
    ListStreams: rpc('/io.axoniq.axonserver.grpc.streams.PersistentStreamService/ListStreams', false, persistentStreams.ListStreamsRequest, persistentStreams.StreamStatus),
    ResetStream: rpc('/io.axoniq.axonserver.grpc.streams.PersistentStreamService/ResetStream', false, persistentStreams.ResetStreamRequest, googleProtobufEmpty.Empty)
  },
  QueryService: {
    OpenStream: rpc('/io.axoniq.axonserver.grpc.query.QueryService/OpenStream', true, query.QueryProviderOutbound, query.QueryProviderInbound),
    Query: rpc('/io.axoniq.axonserver.grpc.query.QueryService/Query', false, query.QueryRequest, query.QueryResponse),
    Subscription: rpc('/io.axoniq.axonserver.grpc.query.QueryService/Subscription', true, query.SubscriptionQueryRequest, query.SubscriptionQueryResponse)
  },
  Receipts: {
    Append: rpc('/myelin.Receipts/Append', false, receipts.KeyedAppendRequest, receipts.Receipt),
    Find: rpc('/myelin.Receipts/Find', false, receipts.FindReceiptRequest, receipts.Receipt)
  },
  Schedules: {
    Schedule: rpc('/myelin.Schedules/Schedule', false, schedules.ScheduledEvent, event.ScheduleToken),
    List: rpc('/myelin.Schedules/List', false, schedules.ListSchedulesRequest, schedules.ScheduledEvent),
    GetStatus: rpc('/myelin.Schedules/GetStatus', false, schedules.SchedulerStatusRequest, schedules.SchedulerStatus),
    SetMode: rpc('/myelin.Schedules/SetMode', false, schedules.SetSchedulerModeRequest, schedules.SchedulesResponse),
    ArmCopy: rpc('/myelin.Schedules/ArmCopy', false, schedules.ArmCopyRequest, schedules.SchedulesResponse),
    Import: rpc('/myelin.Schedules/Import', false, schedules.ScheduledEvent, schedules.SchedulesResponse)
  },
  States: {
    Load: rpc('/myelin.States/Load', false, states.LoadStatesRequest, states.LoadStatesResponse),
    SaveSnapshot: rpc('/myelin.States/SaveSnapshot', false, states.SaveStateSnapshotRequest, states.SaveStateSnapshotResponse)
  },
  StreamControl: {
    SkipEvent: rpc('/myelin.StreamControl/SkipEvent', false, streamControl.SkipEventRequest, streamControl.StreamControlResponse),
    ChangeStream: rpc('/myelin.StreamControl/ChangeStream', false, streamControl.ChangeStreamRequest, streamControl.StreamControlResponse),
    GetProgress: rpc('/myelin.StreamControl/GetProgress', false, streamControl.GetProgressRequest, streamControl.GetProgressResponse)
  }
}
