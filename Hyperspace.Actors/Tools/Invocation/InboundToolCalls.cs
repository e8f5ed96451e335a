using System.Collections.Concurrent;
using System.Diagnostics;
using System.Runtime.CompilerServices;
using System.Threading.Channels;
using Google.Protobuf;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Reputation;
using Hyperspace.Actors.Telemetry;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Discovery;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// Validates and runs incoming calls to this peer's tools, and reports each completed call. RPC calls and HTTP calls go through the same checks before their
/// payment is accepted.
/// </summary>
internal sealed class InboundToolCalls(ProviderServices peer, ToolCatalog catalog, Action<CallServed> report, CallLog log, DailyQuotas quotas)
{
    private const int MaxRequestBytes = 2 * 1024 * 1024;
    private const int MaxRequestIdLength = 128;
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(1);
    private readonly InFlightCalls _inFlight = new();
    private readonly ConcurrentDictionary<string, SemaphoreSlim> _strangerSlots = new();
    private readonly ConcurrentDictionary<CallKey, Action<ToolProgress>> _progressListeners = new();

    /// <summary>Parses an RPC request and validates its size and request id.</summary>
    /// <exception cref="RpcException">The payload is too large, is malformed, or has an invalid request id.</exception>
    public static TRequest Parse<TRequest>(
        ReadOnlyMemory<byte> payload,
        MessageParser<TRequest> parser,
        Func<TRequest, string> requestIdOf,
        int maxBytes = MaxRequestBytes
    )
        where TRequest : IMessage<TRequest>
    {
        if (payload.Length > maxBytes)
        {
            throw new RpcException(RpcStatus.ResourceExhausted, $"The tool invocation exceeds {maxBytes} bytes.");
        }

        var request = parser.ParsePayload(payload.Span);

        // The id is part of the key of stored outcomes, and PostgreSQL cannot store text that contains NUL.
        return requestIdOf(request) is { Length: >= 1 and <= MaxRequestIdLength } id && !id.Any(char.IsControl)
            ? request
            : throw new RpcException(
                RpcStatus.InvalidArgument,
                $"Invalid request id: expected 1 to {MaxRequestIdLength} characters and no control characters."
            );
    }

    /// <summary>The refusal for a call that arrives while this peer is shutting down. The call has no effect.</summary>
    public static Refusal ShuttingDown { get; } = new(ErrorCodes.PeerUnreachable, "The peer is shutting down. Try again shortly.");

    /// <summary>
    /// Waits until the tool registry is loaded, then begins a call. The call counts as in flight until the returned object is disposed. Returns null if this
    /// peer is shutting down.
    /// </summary>
    public async Task<IDisposable?> TryBeginAsync(CancellationToken cancellationToken)
    {
        await catalog.Loaded.WaitAsync(cancellationToken).ConfigureAwait(false);
        return _inFlight.TryBegin();
    }

    /// <summary>Stops accepting calls and waits briefly for in-flight calls to finish.</summary>
    public Task StopAsync() => _inFlight.StopAsync(DrainTimeout, peer.Time);

    /// <summary>
    /// Finds a tool that this peer offers and validates the call's parameters. Also checks that a streaming tool is called as a stream, and that any other tool
    /// is not. Returns the tool or a refusal. A caller outside the tool's audience gets the same refusal as for a missing tool. Without a calling peer, as in
    /// an HTTP sale, only public tools are found.
    /// </summary>
    public (RegisteredTool? Tool, Refusal? Refusal) Find(string name, string parameters, bool streams, PeerId? caller = null)
    {
        if (peer.Options.Profile != PeerProfile.Full || !catalog.State.Tools.TryGetValue(name, out var tool) || !IsOfferedTo(caller, tool.Definition))
        {
            return (
                null,
                new Refusal(
                    ErrorCodes.ToolNotFound,
                    $"This peer offers no tool '{(name.Length <= ToolDefinitionValidation.MaxNameLength ? name : "…")}'. Run discovery again."
                )
            );
        }

        if (tool.Definition.Streams != streams)
        {
            return (
                null,
                new Refusal(
                    ErrorCodes.InvalidParams,
                    streams ? $"'{name}' is not a streaming tool. Call it with tool.invoke." : $"'{name}' is a streaming tool. Call it with tool.stream."
                )
            );
        }

        return catalog.Schemas.Validate(tool.Definition.InputSchema, parameters) is { } invalid ? (null, invalid) : (tool, null);
    }

    /// <summary>
    /// Returns the reason that a tool is blocked, which takes precedence over a refusal from <see cref="Find"/>. Returns null if the tool is not blocked or
    /// the caller is outside the tool's audience.
    /// </summary>
    public async Task<Refusal?> FindBlockAsync(string name, PeerId? caller, CancellationToken cancellationToken) =>
        peer.Options.Profile == PeerProfile.Full && catalog.FindRegistered(name) is { } tool && IsOfferedTo(caller, tool.Definition)
            ? await catalog.FindBlockAsync(tool, caller?.ToString(), cancellationToken).ConfigureAwait(false)
            : null;

    private bool IsOfferedTo(PeerId? caller, ToolDefinition tool) =>
        tool.Audience.IsPublic || (caller is not null && peer.Directory.IsInAudience(caller.ToString(), tool.Audience));

    /// <summary>Returns whether the limits for strangers apply to a caller.</summary>
    public bool IsStranger(string caller) => !peer.Directory.IsTrusted(caller);

    /// <summary>Counts a stranger's free call against the daily quota. Returns a refusal, or null if the tool may run.</summary>
    public ValueTask<Refusal?> AdmitFreeCallAsync(string caller) => quotas.AdmitFreeCallAsync(caller);

    /// <summary>Checks that a tool can run now, before any payment is accepted. Returns a refusal, or null if the tool is ready.</summary>
    public ValueTask<Refusal?> PrepareAsync(RegisteredTool tool, string? caller, CancellationToken cancellationToken) =>
        catalog.Runners.GetRunner(tool.Provider).PrepareAsync(tool.Definition, tool.Provider.Configuration, caller, cancellationToken);

    /// <summary>
    /// Adds the tool's progress reports to the response frames of a call. A retry that joins a running call receives only the reports from then on.
    /// </summary>
    public IAsyncEnumerable<ReadOnlyMemory<byte>> WithProgress(
        CallKey key,
        Func<CancellationToken, IAsyncEnumerable<ReadOnlyMemory<byte>>> respond,
        CancellationToken cancellationToken
    )
    {
        return ProgressReports.InterleaveAsync(ListenAsync, ToFrame, peer.Time, cancellationToken);

        static ReadOnlyMemory<byte> ToFrame(ToolProgress progress) => new ToolInvocationFrame { Progress = ProgressReports.ToWire(progress) }.ToByteArray();

        async IAsyncEnumerable<ReadOnlyMemory<byte>> ListenAsync(Action<ToolProgress> report, [EnumeratorCancellation] CancellationToken stop)
        {
            _progressListeners[key] = report;
            try
            {
                await foreach (var frame in respond(stop).ConfigureAwait(false))
                {
                    yield return frame;
                }
            }
            finally
            {
                _progressListeners.TryRemove(KeyValuePair.Create(key, report));
            }
        }
    }

    /// <summary>
    /// Returns the serialized, signed receipt that the calling peer needs in order to rate a tool call. The result is empty if nothing was paid.
    /// </summary>
    public ByteString CreateReceiptBytes(PeerId payer, string requestId, ToolDefinition? tool, Amount paid) =>
        paid.IsZero ? ByteString.Empty : ByteString.CopyFrom(SealReceipt(payer, requestId, tool, paid).Bytes.Span);

    /// <summary>
    /// Signs the receipt for a paid call. The receipt's timestamp is the system time, because the payer checks the timestamp against its own clock.
    /// </summary>
    public SignedEnvelope SealReceipt(PeerId payer, string requestId, ToolDefinition? tool, Amount paid) =>
        Ratings.SealReceipt(
            peer.Identity,
            payer,
            requestId,
            tool is { Audience.IsPublic: true } ? tool.Name : Ratings.HiddenToolName,
            paid,
            new HybridTime((ulong)peer.Time.GetUtcNow().ToUnixTimeMilliseconds(), 0)
        );

    /// <summary>Whether this peer is configured to refund failed calls.</summary>
    public bool RefundsFailedCalls => peer.Options.RefundsFailedCalls;

    /// <summary>Signs the refund record for a failed call, or returns null if refunds are disabled.</summary>
    public SignedEnvelope? SealRefund(
        PeerId payer,
        ByteString channelId,
        string requestId,
        Amount price,
        SignedEnvelope receipt,
        bool isUndeliverable = false
    ) =>
        peer.Options.RefundsFailedCalls || isUndeliverable
            ? RefundRecords.Seal(peer.Identity, payer, channelId, requestId, price, receipt, peer.Clock.Next())
            : null;

    /// <summary>Returns the maximum run duration of a tool.</summary>
    public TimeSpan GetMaxRunDuration(RegisteredTool tool) => catalog.Runners.GetRunner(tool.Provider).MaxRunDuration;

    /// <summary>Runs a non-streaming tool with validated parameters.</summary>
    /// <param name="tool">The tool to run.</param>
    /// <param name="parameters">The parameters as a JSON object.</param>
    /// <param name="key">The caller and request id that identify the call.</param>
    /// <param name="caller">The calling peer, or null if the client is not a peer.</param>
    /// <param name="cancellationToken">Cancels the run.</param>
    public async Task<ToolOutcome> RunAsync(RegisteredTool tool, string parameters, CallKey key, PeerId? caller, CancellationToken cancellationToken)
    {
        var (started, runner) = (peer.Time.GetTimestamp(), catalog.Runners.GetRunner(tool.Provider));
        var effectiveParameters = runner.WithCaller(parameters.Length == 0 ? "{}" : parameters, caller);
        var call = new PricedCall(key, ToolPrice.From(tool.Definition))
        {
            OnProgress = _progressListeners.ContainsKey(key) ? progress => _progressListeners.GetValueOrDefault(key)?.Invoke(progress) : null,
        };

        // The entry point has already decided whether to trace this call.
        var activity = Activity.Current is null ? null : PeerTelemetry.StartTool(tool.Definition.Name);
        ToolRunResult? run = null;
        SemaphoreSlim? slots = null;
        try
        {
            slots = await EnterBackendAsync(tool, key, cancellationToken).ConfigureAwait(false);
            run = await runner.RunAsync(tool.Definition, tool.Provider.Configuration, effectiveParameters, call, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            slots?.Release();
            PeerTelemetry.End(activity, run is null ? ErrorCodes.Timeout : run.Error);
        }

        return run.ToOutcome(peer.Time.GetElapsedTime(started));
    }

    /// <summary>Logs a completed external call and reports it to this peer's observers.</summary>
    /// <param name="tool">The tool that was called.</param>
    /// <param name="arguments">The call's arguments.</param>
    /// <param name="caller">The caller.</param>
    /// <param name="price">The amount paid. Reported as zero if the outcome contains a refund.</param>
    /// <param name="outcome">The call's outcome.</param>
    /// <returns>The same outcome.</returns>
    public ToolOutcome ReportServed(RegisteredTool tool, string arguments, PayerId? caller, Amount price, ToolOutcome outcome)
    {
        ReportServed(
            tool.Definition.Name,
            arguments,
            caller,
            outcome.Refund.IsEmpty ? price : Amount.Zero(price.Currency),
            TimeSpan.FromMicroseconds(outcome.DurationUs),
            outcome.Ok ? null : outcome.Error
        );
        return outcome;
    }

    /// <summary>Logs a completed request for a tool or model, and reports it to this peer's observers.</summary>
    public void ReportServed(string name, string arguments, PayerId? caller, Amount earned, TimeSpan duration, string? error, TokenUsage tokens = default)
    {
        log.RecordInbound(name, caller, earned, error, duration);
        report(
            new CallServed(name, caller, earned, error is null, duration, error)
            {
                At = peer.Time.GetUtcNow(),
                Arguments = Truncation.ToBytes(arguments, ToolLimits.MaxLoggedArgumentBytes),
                InputTokens = tokens.Input,
                OutputTokens = tokens.Output,
            }
        );
    }

    /// <summary>Runs a streaming tool, writes its tokens to a queue and completes the queue. Returns the tool's error, or null on success.</summary>
    public async Task<string?> PumpAsync(RegisteredTool tool, string parameters, CallKey key, ChannelWriter<string> queue, CancellationToken cancellationToken)
    {
        var call = new PricedCall(key, ToolPrice.From(tool.Definition));
        string? error = null;
        SemaphoreSlim? slots = null;
        try
        {
            slots = await EnterBackendAsync(tool, key, cancellationToken).ConfigureAwait(false);
            await foreach (
                var token in catalog
                    .Runners.GetRunner(tool.Provider)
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
            error = ErrorText.Format(ErrorCodes.Timeout, "The stream was canceled before the tool finished.");
        }
        finally
        {
            slots?.Release();
            queue.TryComplete();
        }

        return error;
    }

    /// <summary>
    /// Compares the tool's price with the price that the caller agreed to. This check runs before the voucher is examined. Returns a refusal if the prices
    /// differ, or null otherwise.
    /// </summary>
    public static Refusal? ValidateAgreedPrice(ToolDefinition tool, AgreedPrice? agreed) =>
        ToolDescriptors.MatchesAgreedPrice(tool, agreed)
            ? null
            : new Refusal(
                ErrorCodes.PriceChanged,
                $"'{tool.Name}' now costs {ToolPrice.From(tool)}, which differs from the agreed price. The voucher was not accepted. Discover the tool again."
            );

    /// <summary>Creates a payment challenge with the tool's price and this peer's payment terms.</summary>
    public PaymentRequired CreateChallenge(ToolDefinition tool) =>
        new()
        {
            PriceMicro = tool.Price.MicroUnits,
            Currency = tool.Price.Currency.Code,
            Terms = CapabilityRecords.GetPaymentTerms(peer.Identity, peer.Options),
            Binding = peer.Identity.Binding,
        };

    // A backend may handle one call at a time. Strangers wait here instead of in its queue, where members would wait behind them.
    private async ValueTask<SemaphoreSlim?> EnterBackendAsync(RegisteredTool tool, CallKey key, CancellationToken cancellationToken)
    {
        var hasTrustedCallers = peer.Directory.Circles.Count + peer.Directory.TrustedPeers.Count > 0;
        if (!hasTrustedCallers || !IsStranger(key.Caller) || tool.Provider.Type is not (McpRunner.TypeName or HttpRunner.TypeName))
        {
            return null;
        }

        var backend =
            tool.Provider.Type == McpRunner.TypeName
                ? McpToolConfiguration.Parse(tool.Provider.Configuration).Server
                : HttpRunner.GetOrigin(tool.Provider.Configuration);
        var slots = _strangerSlots.GetOrAdd(backend, _ => new SemaphoreSlim(StrangerLimits.MaxRunsPerBackend));
        await slots.WaitAsync(cancellationToken).ConfigureAwait(false);
        return slots;
    }
}
