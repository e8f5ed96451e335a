using System.Text;
using Akka.Actor;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>The caller of a streaming tool, which acknowledges each batch of tokens.</summary>
internal sealed class TokenRecipient(ToolCommands.Stream terms, IActorRef caller)
{
    /// <summary>The error of a stream whose caller no longer acknowledges tokens.</summary>
    public static readonly Refusal Gone = new(ErrorCodes.Timeout, "The stream was canceled, or its client stopped reading it.");

    private static readonly TimeSpan AcknowledgmentTimeout = TimeSpan.FromSeconds(30);
    private readonly StringBuilder _prefix = new();

    public ToolCommands.Stream Terms => terms;

    /// <summary>The number of tokens delivered.</summary>
    public long Count { get; private set; }

    /// <summary>Sends tokens to the caller, with the stream's cost so far. Returns false if the caller has stopped reading.</summary>
    public async Task<bool> DeliverAsync(IReadOnlyList<string> texts, Amount cost)
    {
        for (var i = 0; i < texts.Count && _prefix.Length < Reservation.MaxTraceLength; i++)
        {
            _prefix.Append(texts[i]);
        }

        Count += texts.Count;
        var tokens = new StreamedTokens(texts, Count, cost);
        var reply = await caller.AskEntityAsync<TokensAcknowledged>(tokens, AcknowledgmentTimeout, (_, _) => Gone).ConfigureAwait(false);
        return !reply.IsRefused;
    }

    /// <summary>Returns the stream's result, whose content is only the start of the output.</summary>
    public ToolRunResult End(string? error) => new(error is null, _prefix.ToString(), null, error);
}
