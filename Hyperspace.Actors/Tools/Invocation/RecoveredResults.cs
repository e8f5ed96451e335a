using Akka.Actor;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>Reads the lost results that sellers have sent to this peer instead of refunds.</summary>
public static class RecoveredResults
{
    /// <summary>Returns the result that a step of a session's trace names, at no cost. Returns null if the session has no such result anymore.</summary>
    public static async Task<InvocationResult?> FindAsync(ActorSystem system, SessionView session, string resultId)
    {
        var owner = LostResults.GetOwner(session.Id.Value);
        if (resultId.Any(char.IsControl) || await PaidOutcomes.For(system).FindAsync(owner, resultId).ConfigureAwait(false) is not { } bytes)
        {
            return null;
        }

        var run = ToolRunResult.FromOutcome(ToolOutcome.Parser.ParseFrom(bytes));
        var free = Amount.Zero(session.Budget.Max.Currency);
        return new(run.Ok, run.Content, run.Structured, run.Error, TimeSpan.Zero, free, null) { Blocks = run.Blocks, TruncationNote = run.TruncationNote };
    }
}
