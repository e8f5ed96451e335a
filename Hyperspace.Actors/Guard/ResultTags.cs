using System.Security.Cryptography;
using System.Text;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Circles;

namespace Hyperspace.Actors.Guard;

/// <summary>Asks the call history to delete the results and files with these <see cref="ResultTags"/>. Replies with <see cref="Akka.Done"/>.</summary>
internal sealed record EraseResults(IReadOnlyList<ByteString> Tags);

/// <summary>Links the stored result of a call to the run that made that call, so that a seller can erase it without knowing any end user.</summary>
internal static class ResultTags
{
    /// <summary>Returns a hash of a call's idempotency key. Each peer and each tenant chooses its own keys.</summary>
    public static ByteString Compute(string buyer, ProjectScope scope, string key) =>
        ByteString.CopyFrom(SHA256.HashData(Encoding.UTF8.GetBytes($"{buyer}\0{scope.Tenant}\0{key}")), 0, PaidOutcomes.TagBytes);

    /// <summary>Returns the tag of a call that a run finds through its session's trace. This tag never leaves the peer.</summary>
    public static ByteString ForReservation(string reservationId) => Compute(buyer: "", ProjectScope.Unrestricted, reservationId);
}
