using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Micropayments.Channels;

/// <summary>The results that a payee sends instead of a refund. Both sides store them with the payments journal.</summary>
internal static class LostResults
{
    /// <summary>Returns the successful result that a payee stores for a request of a channel, or null.</summary>
    public static async Task<ToolOutcome?> FindResultAsync(this PaidOutcomes outcomes, PayeeChannelView channel, string requestId) =>
        await outcomes.FindAsync(channel.PayerPeerId.Value, requestId).ConfigureAwait(false) is { } bytes
        && StoredOutcome.Parser.ParseFrom(bytes) is { Outcome.Ok: true } stored
        && stored.Fingerprint.EndsWith(channel.ChannelId.Value, StringComparison.Ordinal)
            ? stored.Outcome
            : null;

    /// <summary>Returns the owner under which a payer stores a session's results. No caller of this peer has that name.</summary>
    public static string GetOwner(string sessionId) => $"session {sessionId}";

    /// <summary>Returns the text for a session's trace, whose first line names the whole result. Returns null unless the outcome is a success.</summary>
    public static string? ToTraceText(ByteString outcome, string resultId)
    {
        try
        {
            var note = $"{Contracts.State.TraceStep.RecoveredPrefix}For up to a day, tool.recover returns the whole result with resultId {resultId}]\n";
            return ToolOutcome.Parser.ParseFrom(outcome) is { Ok: true } result ? Truncation.ToLength(note + result.Content, Reservation.MaxTraceLength) : null;
        }
        catch (InvalidProtocolBufferException)
        {
            return null;
        }
    }
}
