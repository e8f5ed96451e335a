using System.Diagnostics;
using System.Threading.Channels;
using Google.Protobuf;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Reputation;
using Hyperspace.Actors.Telemetry;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>What every call of this peer's tools from outside goes through before it is paid, whichever way it came.</summary>
internal sealed class ToolCalls(Provider peer, ToolCatalog catalog, Action<CallServed> report, CallLog log)
{
    private const int MaxRequest = 2 * 1024 * 1024;
    private const int MaxRequestId = 128;
    private static readonly TimeSpan LastMoment = TimeSpan.FromSeconds(1);
    private readonly CallsUnderway _underway = new();

    /// <summary>A request of the wire, checked for its size and its request id.</summary>
    /// <exception cref="RpcException">It is too large, no such message, or has no request id.</exception>
    public static TRequest Parse<TRequest>(ReadOnlyMemory<byte> payload, MessageParser<TRequest> parser, Func<TRequest, string> requestIdOf)
        where TRequest : IMessage<TRequest>
    {
        if (payload.Length > MaxRequest)
        {
            throw new RpcException(RpcStatus.ResourceExhausted, $"A tool invocation has at most {MaxRequest} bytes.");
        }

        try
        {
            var request = parser.ParseFrom(payload.Span);

            // It is a key of outcomes, and PostgreSQL keeps no text with a NUL in it.
            return requestIdOf(request) is { Length: >= 1 and <= MaxRequestId } id && !id.Any(char.IsControl)
                ? request
                : throw new RpcException(
                    RpcStatus.InvalidArgument,
                    $"A tool invocation has a request id of 1 to {MaxRequestId} characters, of which none is a control character."
                );
        }
        catch (InvalidProtocolBufferException e)
        {
            throw new RpcException(RpcStatus.InvalidArgument, $"The payload is no {typeof(TRequest).Name}: {e.Message}", e);
        }
    }

    /// <summary>Waits until this peer knows what it offers: who asks while it starts would hear that its tools are gone.</summary>
    public Task StartedAsync(CancellationToken cancellationToken) => catalog.Read.WaitAsync(cancellationToken);

    /// <summary>What a call hears that comes while this peer stops. Nothing was done for it.</summary>
    public static Refusal Stopping { get; } = new(ErrorCodes.PeerUnreachable, "The peer is shutting down; call again in a moment.");

    /// <summary>As above, and counts a call until what this returns is disposed; null when this peer stops.</summary>
    public async Task<IDisposable?> TryBeginAsync(CancellationToken cancellationToken)
    {
        await StartedAsync(cancellationToken).ConfigureAwait(false);
        return _underway.TryBegin();
    }

    /// <summary>Takes no further calls, and gives those that are being served a moment to end.</summary>
    public Task StopAsync() => _underway.StopAsync(LastMoment, peer.Time);

    /// <summary>The tool that is asked for, if it is offered, answers that way, and takes these parameters; else why not.</summary>
    public (RegisteredTool? Tool, Refusal? Refusal) Find(string name, string parameters, bool streams)
    {
        if (peer.Options.Profile != PeerProfile.Full || !catalog.State.Tools.TryGetValue(name, out var tool))
        {
            return (
                null,
                new Refusal(ErrorCodes.ToolNotFound, $"This peer offers no tool '{(name.Length <= ToolRules.MaxName ? name : "…")}'; discover again.")
            );
        }

        if (tool.Definition.Streams != streams)
        {
            return (
                null,
                new Refusal(
                    ErrorCodes.InvalidParams,
                    streams ? $"'{name}' answers in one piece; call it with tool.invoke." : $"'{name}' streams; call it with tool.stream."
                )
            );
        }

        return catalog.Schemas.Check(tool.Definition.InputSchema, parameters) is { } invalid ? (null, invalid) : (tool, null);
    }

    /// <summary>Can the tool run now? Asked before money is taken; null when it can.</summary>
    public ValueTask<Refusal?> PrepareAsync(RegisteredTool tool, CancellationToken cancellationToken) =>
        catalog.Runners.For(tool.Provider).PrepareAsync(tool.Definition, tool.Provider.Configuration, cancellationToken);

    /// <summary>This peer's word that it was paid so much for a call, as the caller needs it to rate the call; empty when it was paid nothing.</summary>
    public ByteString ReceiptFor(PeerId payer, string requestId, ToolDefinition tool, Amount paid) =>
        paid.IsZero ? ByteString.Empty : ByteString.CopyFrom(SealReceipt(payer, requestId, tool, paid).Bytes.Span);

    /// <summary>As above, for something that was paid. Its time is the wall clock's, which the payer compares with its own.</summary>
    public SignedEnvelope SealReceipt(PeerId payer, string requestId, ToolDefinition tool, Amount paid) =>
        Ratings.SealReceipt(peer.Identity, payer, requestId, tool.Name, paid, new HybridTime((ulong)peer.Time.GetUtcNow().ToUnixTimeMilliseconds(), 0));

    /// <summary>False when this peer was set up to keep the price of calls that failed.</summary>
    public bool RefundsFailedCalls => peer.Options.RefundsFailedCalls;

    /// <summary>This peer's word that it gives the price of a failed call back; null when it was set up to keep it.</summary>
    public SignedEnvelope? SealRefund(PeerId payer, ByteString channelId, string requestId, Amount price, SignedEnvelope receipt) =>
        peer.Options.RefundsFailedCalls ? CallRefunds.Seal(peer.Identity, payer, channelId, requestId, price, receipt, peer.Clock.Next()) : null;

    /// <summary>The longest run of a tool.</summary>
    public TimeSpan LongestRunOf(RegisteredTool tool) => catalog.Runners.For(tool.Provider).LongestRun;

    /// <summary>Runs a tool that answers in one piece, with parameters that were checked.</summary>
    /// <param name="tool">The tool.</param>
    /// <param name="parameters">JSON object.</param>
    /// <param name="key">What the call is known by.</param>
    /// <param name="caller">The peer that calls; null: a client without one.</param>
    /// <param name="cancellationToken">Ends the run.</param>
    public async Task<ToolOutcome> RunAsync(RegisteredTool tool, string parameters, CallKey key, PeerId? caller, CancellationToken cancellationToken)
    {
        var (started, runner) = (Stopwatch.GetTimestamp(), catalog.Runners.For(tool.Provider));
        var asked = runner.WithCaller(parameters.Length == 0 ? "{}" : parameters, caller);
        var call = new PricedCall(key, ToolPrice.Of(tool.Definition));

        // Whether a call from outside is traced was decided where it came in.
        var activity = Activity.Current is null ? null : PeerTelemetry.StartTool(tool.Definition.Name);
        ToolRun? run = null;
        try
        {
            run = await runner.RunAsync(tool.Definition, tool.Provider.Configuration, asked, call, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            PeerTelemetry.End(activity, run is null ? ErrorCodes.Timeout : run.Error);
        }

        return run.ToOutcome(Stopwatch.GetElapsedTime(started));
    }

    /// <summary>Tells whoever watches this peer that a call from outside has ended.</summary>
    /// <param name="tool">The tool.</param>
    /// <param name="caller">Who called.</param>
    /// <param name="price">What was paid, unless the outcome says that it was given back.</param>
    /// <param name="outcome">How it ended.</param>
    /// <returns>The outcome.</returns>
    public ToolOutcome Served(RegisteredTool tool, PayerId? caller, Amount price, ToolOutcome outcome)
    {
        Served(
            tool,
            caller,
            outcome.Refund.IsEmpty ? price : Amount.Zero(price.Currency),
            TimeSpan.FromMicroseconds(outcome.DurationUs),
            outcome.Ok ? null : outcome.Error
        );
        return outcome;
    }

    /// <summary>As above, for a stream.</summary>
    public void Served(RegisteredTool tool, PayerId? caller, Amount earned, TimeSpan duration, string? error)
    {
        log.Served(tool.Definition.Name, caller, earned, error, duration);
        report(new CallServed(tool.Definition.Name, caller, earned, error is null, duration, error));
    }

    /// <summary>Runs a tool that streams into a queue, which it completes; returns the tool's error.</summary>
    public async Task<string?> PumpAsync(RegisteredTool tool, string parameters, CallKey key, ChannelWriter<string> queue, CancellationToken cancellationToken)
    {
        var call = new PricedCall(key, ToolPrice.Of(tool.Definition));
        string? error = null;
        try
        {
            await foreach (
                var token in catalog
                    .Runners.For(tool.Provider)
                    .StreamAsync(tool.Definition, tool.Provider.Configuration, parameters.Length == 0 ? "{}" : parameters, call, cancellationToken)
                    .ConfigureAwait(false)
            )
            {
                if (token.Error is { } failed)
                {
                    error = failed;
                    break;
                }

                await queue.WriteAsync(token.Text, cancellationToken).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
        {
            error = $"{ErrorCodes.Timeout}: The stream was cut off before the tool had ended.";
        }
        finally
        {
            queue.TryComplete();
        }

        return error;
    }

    /// <summary>Why a voucher is not looked at: the tool does not cost what its sender takes it to. Null when it does not.</summary>
    public static Refusal? Objection(ToolDefinition tool, AgreedPrice? agreed) =>
        ToolDescriptors.IsAgreed(tool, agreed)
            ? null
            : new Refusal(
                ErrorCodes.PriceChanged,
                $"'{tool.Name}' costs {ToolPrice.Of(tool)} now, and not what the caller has agreed to; the voucher was not taken. Discover the tool again."
            );

    /// <summary>What a caller must pay, and on what terms.</summary>
    public PaymentRequired Challenge(ToolDefinition tool) =>
        new()
        {
            PriceMicro = tool.Price.MicroUnits,
            Currency = tool.Price.Currency.Code,
            Terms = CapabilityRecords.TermsOf(peer.Identity, peer.Options),
            Binding = peer.Identity.Binding,
        };
}
