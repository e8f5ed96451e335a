using Akka.Actor;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>The base class for local and remote streaming calls within a session.</summary>
internal abstract class ToolStreamCall(InvocationServices services, ToolCommands.Stream command, string requestId, IActorRef replyTo)
    : ToolCall(
        services,
        new ToolCommands.Invoke(command.ToolId, command.Params, command.SessionId, command.Timeout)
        {
            MaxPrice = command.MaxPrice,
            Scope = command.Scope,
            Traceparent = command.Traceparent,
        },
        requestId
    )
{
    /// <summary>The maximum number of tokens that a caller can pay for before receiving them.</summary>
    public const int MaxTokensAhead = 10_000;

    private const int MaxTraceLength = 16 * 1024;

    // A reader that takes longer than this to acknowledge tokens is treated as disconnected.
    private static readonly TimeSpan AcknowledgmentTimeout = TimeSpan.FromSeconds(30);
    private readonly System.Text.StringBuilder _outputPrefix = new();

    protected ToolCommands.Stream Terms => command;

    /// <summary>The first part of the stream's output. Only this part is recorded in the session's trace.</summary>
    protected string OutputPrefix => _outputPrefix.ToString();

    /// <summary>Creates a local or remote streaming call for a command, or returns a refusal if the command is invalid.</summary>
    public static (ToolCall? Call, Refusal? Refusal) Create(InvocationServices services, ToolCommands.Stream command, string requestId, IActorRef replyTo)
    {
        if (command.TokensAhead is < 1 or > MaxTokensAhead || command.TokensPerVoucher < 1 || command.TokensPerVoucher > command.TokensAhead)
        {
            return (
                null,
                new Refusal(
                    ErrorCodes.InvalidParams,
                    $"tokensAhead must be between 1 and {MaxTokensAhead}, and tokensPerVoucher must be between 1 and tokensAhead."
                )
            );
        }

        return Create(services, command.ToolId, command.Scope, command.Timeout, (provider, name) =>
            provider == services.Catalog.Self
                ? new LocalToolStream(services, command, requestId, name, replyTo)
                : new RemoteToolStream(services, command, requestId, provider, name, replyTo)
        );
    }

    /// <summary>Sends tokens to the caller and waits for the acknowledgment. Returns false if the caller has stopped reading.</summary>
    protected async Task<bool> DeliverAsync(IReadOnlyList<string> texts, long total, Amount cost, CancellationToken cancellationToken)
    {
        foreach (var text in texts.TakeWhile(_ => _outputPrefix.Length < MaxTraceLength))
        {
            _outputPrefix.Append(text);
        }

        try
        {
            return await replyTo.AskAsync<object>(new StreamedTokens(texts, total, cost), AcknowledgmentTimeout, cancellationToken).ConfigureAwait(false)
                is TokensAcknowledged;
        }
        catch (AskTimeoutException)
        {
            return false;
        }
    }

    /// <summary>Charges the stream's cost to the session, and records the first part of the stream's output in the session's trace.</summary>
    protected async Task<InvocationResult> CommitStreamAsync(string? error, Amount cost, PaymentReceipt? receipt = null) =>
        await CommitAsync(new ToolRunResult(error is null, OutputPrefix, null, error), cost, receipt).ConfigureAwait(false) with
        {
            Content = "",
        };
}

/// <summary>A streaming call to one of this peer's own tools. Involves no payment and no RPC.</summary>
internal sealed class LocalToolStream(InvocationServices services, ToolCommands.Stream command, string requestId, string name, IActorRef replyTo)
    : ToolStreamCall(services, command, requestId, replyTo)
{
    protected override async Task ExecuteAsync(Action<Reply<InvocationResult>> respond, CancellationToken deadline, CancellationToken stopping) =>
        respond(await RunAsync(deadline).ConfigureAwait(false));

    private async Task<Reply<InvocationResult>> RunAsync(CancellationToken deadline)
    {
        try
        {
            var (tool, refusal) = await PrepareLocalToolAsync(name, streams: true, deadline).ConfigureAwait(false);
            if (tool is null)
            {
                return refusal!;
            }

            var (runner, free) = (Services.Catalog.Runners.GetRunner(tool.Provider), Amount.Zero(tool.Definition.Price.Currency));
            var total = 0L;
            var call = new PricedCall(new CallKey(Services.Catalog.Self.ToString(), RequestId), new ToolPrice(free));
            await foreach (
                var token in runner
                    .StreamAsync(tool.Definition, tool.Provider.Configuration, Command.Params.Length == 0 ? "{}" : Command.Params, call, deadline)
                    .ConfigureAwait(false)
            )
            {
                if (token.Error is { } error)
                {
                    return await CommitStreamAsync(error, free).ConfigureAwait(false);
                }

                if (!await DeliverAsync([token.Text], ++total, free, deadline).ConfigureAwait(false))
                {
                    return await CommitStreamAsync(ErrorText.Format(ErrorCodes.Timeout, "The client stopped reading the stream."), free).ConfigureAwait(false);
                }
            }

            return await CommitStreamAsync(null, free).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (deadline.IsCancellationRequested)
        {
            return await ReleaseAsync(TimedOut()).ConfigureAwait(false);
        }
    }
}
