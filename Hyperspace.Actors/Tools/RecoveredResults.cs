using Akka.Actor;
using Akka.DependencyInjection;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Tools.Files;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools;

/// <summary>Reads the lost results that sellers have sent to this peer instead of refunds.</summary>
public static class RecoveredResults
{
    /// <summary>Returns the result that a step of a session's trace names, at no cost. Fetches its files first.</summary>
    public static async Task<Reply<InvocationResult>> FindAsync(
        ActorSystem system,
        SessionView session,
        string resultId,
        ProjectScope scope,
        CancellationToken cancellationToken
    )
    {
        var owner = LostResults.GetOwner(session.Id.Value);
        if (resultId.Any(char.IsControl) || await PaidOutcomes.For(system).FindAsync(owner, resultId).ConfigureAwait(false) is not { } bytes)
        {
            return new Refusal(ErrorCodes.InvalidParams, "The session has no stored result with this 'resultId'. Copy it from the trace within a day.");
        }

        var run = ToolRunResult.FromOutcome(ToolOutcome.Parser.ParseFrom(bytes));
        var transfers = DependencyResolver.For(system).Resolver.GetService<ToolsRuntime>().Components.Services.Files;
        var files = FileRef.FindAll(run.Structured);
        var failure = await transfers.ReceiveAsync(PeerId.Parse(resultId.Split('/')[0]), files, onProgress: null, cancellationToken).ConfigureAwait(false);
        failure ??= await transfers.Store.GrantAsync(files, FileHolder.For(scope)).ConfigureAwait(false);
        var free = Amount.Zero(session.Budget.Max.Currency);
        var result = new InvocationResult(run.Ok, run.Content, run.Structured, run.Error, TimeSpan.Zero, free, null)
        {
            Blocks = run.Blocks,
            TruncationNote = run.TruncationNote,
        };
        return failure is null ? await FileBlocks.PreviewAsync(transfers.Store, result).ConfigureAwait(false) : failure;
    }
}
