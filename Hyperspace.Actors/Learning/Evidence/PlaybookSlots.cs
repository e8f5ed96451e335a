using Google.Protobuf;
using Hyperspace.Actors.Learning.Runs;
using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Identity;

namespace Hyperspace.Actors.Learning.Evidence;

/// <summary>Reads and replaces a peer's one record of each type about a playbook.</summary>
internal static class PlaybookSlots
{
    /// <summary>Returns the slot of a record.</summary>
    public static string Get(string type, string taskType) => $"{type}/{taskType}";

    /// <summary>Returns this peer's record, or null.</summary>
    public static SignedEnvelope? FindOwn(this RecordExchange records, string type, PlaybookKey key) => records.FindOwn(Get(type, key.TaskType), key.Audience);

    /// <summary>Replaces this peer's record.</summary>
    public static Task<Reply<Publication>> PublishOwnAsync(this RecordExchange records, string type, PlaybookKey key, IMessage payload) =>
        records.PublishAsync(records.Sign(type, payload.ToByteArray(), key.Audience, Get(type, key.TaskType)));
}
