using Akka.Actor;
using Akka.DependencyInjection;
using Google.Protobuf;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Runtime.Persistence.Journal;
using Hyperspace.Actors.Tools.Common;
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
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools;

/// <summary>Reads the lost results that sellers have sent to this peer instead of refunds.</summary>
public static class RecoveredResults
{
    /// <summary>Returns the result that a step of a session's trace names, at no cost.</summary>
    public static async Task<Reply<InvocationResult>> FindAsync(
        ActorSystem system,
        SessionView session,
        string resultId,
        ProjectScope scope,
        CancellationToken cancellationToken
    )
    {
        var owner = LostResults.GetOwner(session.Id.Value);
        byte[]? bytes = null;
        if (!resultId.Any(char.IsControl))
        {
            bytes = await PaidOutcomes.For(system).FindAsync(owner, resultId).ConfigureAwait(false);
        }

        if (bytes is null)
        {
            return new Refusal(ErrorCodes.InvalidParams, "The session has no stored result with this 'resultId'. Copy it from the trace within a day.");
        }

        var run = ToolRunResult.FromOutcome(ToolOutcome.Parser.ParseFrom(bytes));
        var transfers = DependencyResolver.For(system).Resolver.GetRequiredService<FileTransfers>();
        var files = FileRef.FindAll(run.Structured);
        var failure = await transfers.ReceiveAsync(PeerId.Parse(resultId.Split('/')[0]), files, onProgress: null, cancellationToken).ConfigureAwait(false);
        if (failure is null)
        {
            failure = await transfers.Store.GrantAsync(files, FileHolder.For(scope)).ConfigureAwait(false);
        }

        if (failure is not null)
        {
            return failure;
        }

        var free = Amount.Zero(session.Budget.Max.Currency);
        var result = new InvocationResult(run.Ok, run.Content, run.Structured, run.Error, TimeSpan.Zero, free, Receipt: null)
        {
            Blocks = run.Blocks,
            TruncationNote = run.TruncationNote,
        };
        return await FileBlocks.CompleteAsync(transfers.Store, result, FileHolder.For(scope)).ConfigureAwait(false);
    }

    /// <summary>
    /// Returns the function with which channels call their payees. A lost result counts as received only together with its files, so its claim stays open
    /// until they are stored.
    /// </summary>
    internal static UnaryCall CreatePayeeCall(IRpc rpc, FileTransfers transfers) =>
        async (payee, method, payload, deadline) =>
        {
            var response = await rpc.CallUnaryAsync(payee, method, payload, deadline).ConfigureAwait(false);
            if (method == RpcMethods.ToolResult && ParseOutcome(response) is { Ok: true } outcome && FileCalls.FindAll(outcome) is { Count: > 0 } files)
            {
                var failure = await transfers.ReceiveAsync(payee, files, onProgress: null, CancellationToken.None).ConfigureAwait(false);
                if (failure is null)
                {
                    failure = await transfers.Store.GrantAsync(files, FileHolder.Call(outcome.Tag)).ConfigureAwait(false);
                }

                if (failure is { Code: ErrorCodes.ToolFailed })
                {
                    // A payee whose files are wrong has no result, but may still refund the call.
                    return new ChannelStanding(ChannelStanding.Parser.ParseFrom(response.Span)) { RequestOutcome = ByteString.Empty }.ToByteArray();
                }

                if (failure is not null)
                {
                    throw new RpcException(RpcStatus.Unavailable, failure.Message);
                }

                files.ToList().ForEach(file => transfers.Store.Keep(file, OutcomeLimits.Retention));
            }

            return response;
        };

    private static ToolOutcome? ParseOutcome(ReadOnlyMemory<byte> standing)
    {
        try
        {
            return ToolOutcome.Parser.ParseFrom(ChannelStanding.Parser.ParseFrom(standing.Span).RequestOutcome);
        }
        catch (InvalidProtocolBufferException)
        {
            // The channel judges an invalid response.
            return null;
        }
    }
}
