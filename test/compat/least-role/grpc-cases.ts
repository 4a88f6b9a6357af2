/**
 * One call per line, in the order in which they run: the least role (see `HTTP_CASES`), the method, and the request in protobuf's JSON
 * form. `$token` and `$id` stand for those members of the latest response that had one, and `$head` for the token after it.
 * A call ending in `...` stays open, and succeeds with its first response. DCB methods run in a DCB context. `+` joins roles that are needed together.
 */
export const GRPC_CASES = `
ANY control.PlatformService/GetPlatformServer {"clientId":"c","componentName":"c"}
ANY control.PlatformService/OpenStream {"register":{"clientId":"c","componentName":"c"},"instructionId":"1"} ...
ANY license.LicenseService/GetLicense {}
SUBSCRIBE_COMMAND_HANDLER|WRITE command.CommandService/OpenStream {"subscribe":{"command":"x","clientId":"c"},"instructionId":"1"} ...
DISPATCH_COMMANDS|WRITE command.CommandService/Dispatch {"messageIdentifier":"1","name":"place"}
SUBSCRIBE_QUERY_HANDLER|READ query.QueryService/OpenStream {"subscribe":{"query":"x","clientId":"c"},"instructionId":"1"} ...
DISPATCH_QUERY|READ query.QueryService/Query {"messageIdentifier":"1","query":"find"}
DISPATCH_QUERY query.QueryService/Subscription {"subscribe":{"subscriptionIdentifier":"1","numberOfPermits":9,"queryRequest":{"query":"watch"}}} ...
PUBLISH_EVENTS event.EventStore/AppendEvent {"messageIdentifier":"1","aggregateIdentifier":"g","aggregateType":"A","payload":{}}
PUBLISH_EVENTS|WRITE event.EventStore/AppendSnapshot {"aggregateIdentifier":"g","aggregateType":"A","payload":{}}
READ_EVENTS|READ event.EventStore/ListAggregateEvents {"aggregateId":"g"}
READ_EVENTS|READ event.EventStore/ListAggregateSnapshots {"aggregateId":"g"}
READ_EVENTS|READ event.EventStore/ListEvents {"numberOfPermits":1} ...
READ_EVENTS event.EventStore/ReadHighestSequenceNr {"aggregateId":"g"}
READ_EVENTS|READ event.EventStore/QueryEvents {"query":"limit(1)","numberOfPermits":10} ...
READ_EVENTS|READ event.EventStore/GetFirstToken {}
READ_EVENTS|READ event.EventStore/GetLastToken {}
PUBLISH_EVENTS myelin.EventImport/AppendAt {"firstToken":"$head","event":[{"payload":{}}]}
PUBLISH_EVENTS myelin.Receipts/Append {"key":"k","event":{"payload":{}}}
PUBLISH_EVENTS|WRITE myelin.Receipts/Find {"key":"k"}
READ_EVENTS|READ event.EventStore/GetTokenAt {}
PUBLISH_EVENTS|WRITE event.EventScheduler/ScheduleEvent {"instant":9e12,"event":{"payload":{}}}
PUBLISH_EVENTS|WRITE event.EventScheduler/RescheduleEvent {"token":"$token","instant":9e12,"event":{"payload":{}}}
TRANSFORM_ADMIN myelin.Erasure/UpdateScheduledEvent {"scheduleToken":"$token","event":""}
PUBLISH_EVENTS event.EventScheduler/CancelScheduledEvent {"token":"$token"}
PUBLISH_EVENTS|WRITE myelin.Schedules/Schedule {"token":"key:k","dueMs":9e12,"event":"MgA="}
READ_EVENTS|READ myelin.Schedules/List {}
READ_EVENTS|READ myelin.Schedules/GetStatus {}
CONTEXT_ADMIN|USE_CONTEXT myelin.Schedules/SetMode {"mode":"DISARMED"}
PUBLISH_EVENTS myelin.Schedules/Import {"token":"copy","dueMs":9e12,"event":"MgA="}
CONTEXT_ADMIN myelin.Schedules/SetMode {}
ADMIN myelin.Schedules/ArmCopy {}
PUBLISH_EVENTS|WRITE event.dcb.DcbEventStore/Append {"event":[{"event":{"identifier":"1","name":"T"}}]}
READ_EVENTS|READ event.dcb.DcbEventStore/Source {}
READ_EVENTS|READ event.dcb.DcbEventStore/Stream {} ...
READ_EVENTS|READ event.dcb.DcbEventStore/GetHead {}
READ_EVENTS|READ event.dcb.DcbEventStore/GetTail {}
READ_EVENTS|READ event.dcb.DcbEventStore/GetSequenceAt {}
PUBLISH_EVENTS event.dcb.DcbEventStore/AddTags {"tag":[{"key":"YQ==","value":"YQ=="}]}
READ_EVENTS event.dcb.DcbEventStore/GetTags {}
READ_EVENTS myelin.EventExport/Read {"toToken":1000}
READ_EVENTS myelin.EventExport/ListEncryptedFields {}
PUBLISH_EVENTS event.dcb.DcbEventStore/RemoveTags {"tag":[{"key":"YQ==","value":"YQ=="}]}
PUBLISH_EVENTS|WRITE event.dcb.DcbSnapshotStore/Add {"key":"YQ==","snapshot":{"name":"S"}}
READ_EVENTS|READ event.dcb.DcbSnapshotStore/List {"key":"YQ==","toSequence":9}
READ_EVENTS|READ event.dcb.DcbSnapshotStore/GetLast {"key":"YQ=="}
READ_EVENTS|READ event.dcb.SnapshottedDcbEventStore/Source {"snapshotKey":"YQ=="}
READ_EVENTS|READ myelin.States/Load {"state":[{"snapshotKey":"k"}]}
READ_EVENTS|READ myelin.States/SaveSnapshot {"state":{"snapshotKey":"k"},"data":"YQ=="}
PUBLISH_EVENTS|WRITE event.dcb.DcbSnapshotStore/Delete {"key":"YQ==","toSequence":9}
PUBLISH_EVENTS|WRITE event.dcb.DcbEventScheduler/ScheduleEvent {"instant":9e12,"event":{"identifier":"2","name":"T"}}
PUBLISH_EVENTS event.dcb.DcbEventScheduler/RescheduleEvent {"token":"$token","instant":9e12,"event":{"identifier":"2","name":"T"}}
PUBLISH_EVENTS event.dcb.DcbEventScheduler/CancelScheduledEvent {"token":"$token"}
CONTEXT_ADMIN streams.PersistentStreamService/CreateStream {"streamId":"s","owner":"application/READ_EVENTS","initializationProperties":{"segments":1}}
USE_CONTEXT streams.PersistentStreamService/CreateStream {"streamId":"own","initializationProperties":{"segments":1}}
READ_EVENTS streams.PersistentStreamService/OpenStream {"open":{"streamId":"s","clientId":"c"}} ...
READ_EVENTS|CONTEXT_ADMIN streams.PersistentStreamService/ListStreams {}
CONTEXT_ADMIN streams.PersistentStreamService/UpdateStream {"streamId":"s","streamName":"n"}
CONTEXT_ADMIN streams.PersistentStreamService/ResetStream {"streamId":"s","options":{"position":0}}
READ_EVENTS|CONTEXT_ADMIN myelin.StreamControl/GetProgress {"streamId":"s"}
READ_EVENTS|CONTEXT_ADMIN myelin.StreamControl/SkipEvent {"streamId":"stuck"}
CONTEXT_ADMIN|USE_CONTEXT myelin.StreamControl/ChangeStream {"streamId":"s","retry":-1}
CONTEXT_ADMIN streams.PersistentStreamService/DeleteStream {"streamId":"s"}
TRANSFORM event.EventTransformationService/StartTransformation {}
TRANSFORM event.EventTransformationService/CancelTransformation {"id":"$id"}
TRANSFORM event.EventTransformationService/StartTransformation {}
TRANSFORM event.EventTransformationService/TransformEvents {"transformationId":{"id":"$id"},"deleteEvent":{"token":0}}
TRANSFORM|TRANSFORM_ADMIN event.EventTransformationService/Transformations {}
TRANSFORM_ADMIN event.EventTransformationService/ApplyTransformation {"transformationId":{"id":"$id"}}
TRANSFORM_ADMIN event.EventTransformationService/Compact {}
TRANSFORM_ADMIN+READ_EVENTS myelin.Erasure/ReadEvents {"token":[{"token":0}]}
TRANSFORM_ADMIN+READ_EVENTS myelin.Erasure/ListCopies {}
ERASE+READ_EVENTS myelin.PersonalData/Erase {"tagKey":"a","tagValue":"a","isPreview":true,"version":[{"type":"T","number":1,"path":["email"]}]}
TRANSFORM_ADMIN myelin.Erasure/DeleteDcbSnapshots {"keyHash":"AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="}
CONTEXT_ADMIN|USE_CONTEXT admin.EventProcessorAdminService/PauseEventProcessor PROCESSOR
CONTEXT_ADMIN|USE_CONTEXT admin.EventProcessorAdminService/StartEventProcessor PROCESSOR
CONTEXT_ADMIN|USE_CONTEXT admin.EventProcessorAdminService/SplitEventProcessor PROCESSOR
CONTEXT_ADMIN|USE_CONTEXT admin.EventProcessorAdminService/MergeEventProcessor PROCESSOR
CONTEXT_ADMIN admin.EventProcessorAdminService/MoveEventProcessorSegment {"eventProcessor":PROCESSOR,"targetClientId":"one"}
CONTEXT_ADMIN admin.EventProcessorAdminService/LoadBalanceProcessor {"processor":PROCESSOR,"strategy":"threadNumber"}
CONTEXT_ADMIN admin.EventProcessorAdminService/SetAutoLoadBalanceStrategy {"processor":PROCESSOR,"strategy":"disabled"}
CONTEXT_ADMIN|USE_CONTEXT|ADMIN admin.EventProcessorAdminService/GetAllEventProcessors {}
CONTEXT_ADMIN|USE_CONTEXT|ADMIN admin.EventProcessorAdminService/GetEventProcessorsByComponent {"component":"shop"}
CONTEXT_ADMIN|USE_CONTEXT|ADMIN admin.EventProcessorAdminService/GetBalancingStrategies {}
ADMIN admin.ApplicationAdminService/CreateOrUpdateApplication {"applicationName":"tool"}
VIEW_CONFIGURATION admin.ApplicationAdminService/GetApplication {"applicationName":"tool"}
VIEW_CONFIGURATION admin.ApplicationAdminService/GetApplications {}
ADMIN admin.ApplicationAdminService/RefreshToken {"applicationName":"tool"}
ADMIN admin.AuthenticationService/AuthenticateToken {"token":"$token"}
ADMIN admin.ApplicationAdminService/DeleteApplication {"applicationName":"tool"}
CONTEXT_ADMIN|VIEW_CONFIGURATION admin.ApplicationAdminService/GetConnectedApplicationsByContext {"contextName":"orders"}
ADMIN admin.UserAdminService/CreateOrUpdateUser {"userName":"bob","password":"secret"}
ADMIN admin.AuthenticationService/AuthenticateUser {"userName":"bob","password":"secret"}
VIEW_CONFIGURATION admin.UserAdminService/GetUsers {}
ADMIN admin.UserAdminService/DeleteUser {"userName":"bob"}
VIEW_CONFIGURATION admin.ReplicationGroupAdminService/GetNodes {}
ADMIN admin.ReplicationGroupAdminService/CreateReplicationGroup {"name":"g","members":[{"nodeName":"one"}]}
VIEW_CONFIGURATION admin.ReplicationGroupAdminService/GetReplicationGroups {}
VIEW_CONFIGURATION admin.ReplicationGroupAdminService/GetReplicationGroup {"name":"g"}
ADMIN admin.ReplicationGroupAdminService/AddNodeToReplicationGroup {"replicationGroupName":"g","nodeName":"two"}
ADMIN admin.ReplicationGroupAdminService/RemoveNodeFromReplicationGroup {"replicationGroupName":"g","nodeName":"two"}
ADMIN admin.ContextAdminService/CreateContext {"name":"c","replicationGroupName":"g"}
ADMIN admin.ContextAdminService/UpdateContextProperties {"name":"c","metaData":{"team":"sales"}}
ANY admin.ContextAdminService/GetContext {"name":"orders"}
ANY admin.ContextAdminService/GetContexts {}
ANY admin.ContextAdminService/SubscribeContextUpdates {} ...
ADMIN admin.ContextAdminService/DeleteContext {"name":"c"}
ADMIN admin.ReplicationGroupAdminService/DeleteReplicationGroup {"name":"g"}
`

/** Returns the path of a method. The cases leave out the package of the Axon Server protocol. */
export function pathOf(name: string): string {
  return name.startsWith('myelin.') ? `/${name}` : `/io.axoniq.axonserver.grpc.${name}`
}
