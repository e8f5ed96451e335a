using Hyperspace.Actors.Common;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Telemetry;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Micropayments;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.State;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Invocation;

/// <summary>
/// One call in its session: what local and remote calls share. Whatever happens, the reservation is committed or
/// released with a step that has time, cost and outcome, unless a payment's outcome is unknown.
/// </summary>
internal abstract partial class ToolCall(InvocationServices services, ToolCommands.Invoke command, string requestId)
{
    private const int TraceCharacters = 16 * 1024;
    private static readonly TimeSpan FirstResolve = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan LastResolve = TimeSpan.FromMinutes(5);
    private readonly DateTimeOffset _startedAt = services.Peer.Time.GetUtcNow();
    private readonly long _started = services.Peer.Time.GetTimestamp();

    // In a cluster: keeps the channel that pays for it in its process.
    private IDisposable? _channel;
    private string? _reserved;

    protected InvocationServices Services => services;

    protected ToolCommands.Invoke Command => command;

    /// <summary>Also the reservation's id and the payment's request id.</summary>
    protected string RequestId { get; private set; } = requestId;

    /// <summary>When the call began.</summary>
    protected DateTimeOffset StartedAt => _startedAt;

    protected TimeSpan Elapsed => services.Peer.Time.GetElapsedTime(_started);

    protected TimeSpan Left => command.Timeout - Elapsed;

    /// <summary>An id for a call.</summary>
    public static string NewRequestId() => Guid.CreateVersion7().ToString("N");

    /// <summary>The call that a command asks for, or why there is none.</summary>
    public static (ToolCall? Call, Refusal? Refusal) Of(InvocationServices services, ToolCommands.Invoke command, string requestId) =>
        Of(services, command.ToolId, command.Timeout, (provider, name) =>
            provider == services.Catalog.Self
                ? new LocalToolCall(services, command, requestId, name)
                : new RemoteToolCall(services, command, requestId, provider, name)
        );

    /// <summary>The call of the tool that an id names, or why there is none.</summary>
    protected static (ToolCall? Call, Refusal? Refusal) Of(InvocationServices services, ToolId toolId, TimeSpan timeout, Func<PeerId, string, ToolCall> make)
    {
        if (ToolRules.Parse(toolId) is not var (provider, name))
        {
            return (null, new Refusal(ErrorCodes.ToolNotFound, "A toolId is {peerId}/{name}, as tool.discover gives it."));
        }

        return timeout <= TimeSpan.Zero || timeout > TimeSpan.FromMinutes(10)
            ? (null, new Refusal(ErrorCodes.InvalidParams, "timeoutMs is 1 to 600000."))
            : (make(provider, name), null);
    }

    /// <summary>
    /// Carries the call out. <paramref name="answer"/> gets an <see cref="InvocationResult"/> or a <see cref="Refusal"/>, once;
    /// the task may go on after it while a payment's outcome is being found out.
    /// </summary>
    /// <param name="answer">Receives the result.</param>
    /// <param name="deadline">Cancelled when the command's time is over.</param>
    /// <param name="stopping">Cancelled when this peer stops.</param>
    public async Task RunAsync(Action<object> answer, CancellationToken deadline, CancellationToken stopping)
    {
        var tool = command.ToolId.Value[(command.ToolId.Value.IndexOf('/', StringComparison.Ordinal) + 1)..];
        var activity = PeerTelemetry.StartTool(tool, command.Traceparent);
        activity?.SetTag("gen_ai.conversation.id", command.SessionId.Value);
        try
        {
            await (
                command.IdempotencyKey is { } key ? RunOnceAsync(key, Answer, deadline, stopping) : CarryOutAsync(Answer, deadline, stopping)
            ).ConfigureAwait(false);
        }
        finally
        {
            services.Cluster?.RunningCalls.TryRemove(_reserved ?? "", out _);
            _channel?.Dispose();
            activity?.Dispose();
        }

        void Answer(object value)
        {
            var error = value switch
            {
                InvocationResult result => result.Ok ? null : result.Error ?? "",
                Refusal refusal => refusal.Code,
                _ => null,
            };
            PeerTelemetry.End(activity, error);
            PeerTelemetry.Record(PeerTelemetry.ToolCalls, tool, error, Elapsed);
            Answered(value);
            answer(value);
        }
    }

    /// <summary>The call has its answer.</summary>
    protected virtual void Answered(object value) { }

    /// <inheritdoc cref="RunAsync"/>
    protected abstract Task CarryOutAsync(Action<object> answer, CancellationToken deadline, CancellationToken stopping);

    /// <summary>What was reserved is released, and nothing was paid: the call may reserve and pay another amount.</summary>
    protected void BeginAnew() => RequestId = NewRequestId();

    /// <summary>Sets the amount aside; a refusal when the session doesn't let it.</summary>
    protected async Task<Refusal?> ReserveAsync(Amount amount, string? channelKey)
    {
        if (services.Cluster is { } cluster)
        {
            cluster.RunningCalls.TryRemove(_reserved ?? "", out _);
            cluster.RunningCalls[_reserved = RequestId] = true;
            _channel ??= channelKey is null ? null : await cluster.UseOf<ActorKeys.PayerChannels>().BeginAsync(channelKey, default).ConfigureAwait(false);
        }

        return await services
            .AskSessionAsync(
                new SessionCommands.Reserve(command.SessionId, RequestId, amount, command.ToolId.Value, channelKey, Fingerprint)
                {
                    IdempotencyKey = command.IdempotencyKey,
                }
            )
            .ConfigureAwait(false) switch
        {
            Reserved => null,
            Refusal { Code: ErrorCodes.Conflict } refusal when command.IdempotencyKey is not null => _overtaken = refusal,
            Refusal { Code: ErrorCodes.PaymentPending } late => Withdraw(late),
            Refusal refusal => refusal,
            var other => new Refusal(ErrorCodes.Internal, $"The session answered with {other.GetType().Name}."),
        };
    }

    /// <summary>The session has not answered: should it make the reservation yet, nobody would end it. Nobody waits for it a second time.</summary>
    private Refusal Withdraw(Refusal late)
    {
        var step = Step(Amount.Zero(Currency.Usdc), ok: false, $"{late.Code}: {late.Message}", null);
        _ = services.AskSessionAsync(new SessionCommands.Release(command.SessionId, RequestId, step));
        return late;
    }

    /// <summary>Traces a call that failed before anything was reserved.</summary>
    protected async Task<Refusal> RefuseTracedAsync(Refusal refusal) =>
        await ReserveAsync(Amount.Zero(Currency.Usdc), channelKey: null).ConfigureAwait(false) ?? await ReleaseAsync(refusal).ConfigureAwait(false);

    /// <summary>Releases the reservation with a failed step.</summary>
    /// <param name="refusal">Why it failed.</param>
    /// <param name="mayHaveRun">The tool was asked, and what it did is not known: the call's idempotency key stays taken.</param>
    protected async Task<Refusal> ReleaseAsync(Refusal refusal, bool mayHaveRun = false)
    {
        var step = Step(Amount.Zero(Currency.Usdc), ok: false, $"{refusal.Code}: {refusal.Message}", null);
        await EndAsync(new SessionCommands.Release(command.SessionId, RequestId, step) { MayHaveRun = mayHaveRun }, isFree: true).ConfigureAwait(false);
        return refusal;
    }

    /// <summary>Commits the reservation with what the call gave.</summary>
    /// <param name="run">What it gave.</param>
    /// <param name="cost">What was paid.</param>
    /// <param name="receipt">The payee's receipt.</param>
    /// <param name="mayBeRefunded">How the call ended is not known, or it failed and nothing was given back: the session asks the payee after it.</param>
    /// <param name="isLost">It was paid, and what it gave did not come: who repeats it by its idempotency key may still get it.</param>
    protected async Task<object> CommitAsync(ToolRun run, Amount cost, PaymentReceipt? receipt, bool mayBeRefunded = false, bool isLost = false)
    {
        var result = ResultOf(run, cost, receipt) with { IsLost = isLost };
        var commit = new SessionCommands.Commit(command.SessionId, RequestId, cost, Step(result))
        {
            MayBeRefunded = mayBeRefunded && !cost.IsZero,
            Answer = isLost || command.IdempotencyKey is null ? null : Keep(result),
        };

        // Also when the session can't write it: the tool ran, and whoever is told otherwise runs it again.
        return await EndAsync(commit, cost.IsZero).ConfigureAwait(false) is SessionView session ? result with { Session = session } : result;
    }

    /// <summary>
    /// Tells the session how the call ended. A session that was started anew meanwhile, as after a failed write, does not know the reservation of a free call:
    /// it gets it again.
    /// </summary>
    private async Task<object> EndAsync(ISessionMessage end, bool isFree)
    {
        var answer = await services.AskSessionAsync(end).ConfigureAwait(false);
        return
            answer is Refusal { Code: ErrorCodes.Conflict }
            && isFree
            && command.IdempotencyKey is null
            && await ReserveAsync(Amount.Zero(Currency.Usdc), channelKey: null).ConfigureAwait(false) is null
            ? await services.AskSessionAsync(end).ConfigureAwait(false)
            : answer;
    }

    /// <summary>A run as the call's result.</summary>
    protected InvocationResult ResultOf(ToolRun run, Amount cost, PaymentReceipt? receipt) =>
        new(run.Ok, run.Content, run.Structured, run.Error, Elapsed, cost, receipt) { Blocks = run.Blocks, LeftOut = run.LeftOut };

    /// <summary>What became of this request's payment, once the payee can be asked: accepted or refused.</summary>
    /// <exception cref="OperationCanceledException">This peer stops; the session finds out after its restart.</exception>
    protected async Task<PaymentStatus> ResolveLaterAsync(ChannelKey channelKey, CancellationToken stopping)
    {
        for (var wait = FirstResolve; ; wait = wait * 2 < LastResolve ? wait * 2 : LastResolve)
        {
            await Task.Delay(wait, services.Peer.Time, stopping).ConfigureAwait(false);
            var resolve = new PayerChannelCommands.Resolve(channelKey, RequestId) { SessionId = command.SessionId };
            if (await services.AskChannelAsync(resolve).ConfigureAwait(false) is PaymentStatus { Outcome: not PaymentOutcome.Unknown } payment)
            {
                return payment;
            }
        }
    }

    /// <summary>A tool of this peer that answers that way, with parameters that fit, reserved at no cost and ready to run; else why not, traced.</summary>
    protected async Task<(RegisteredTool? Tool, Refusal? Refusal)> BeginLocalAsync(string name, bool streams, CancellationToken deadline)
    {
        if (services.Catalog.FindOwn(name) is not { } tool || tool.Definition.Streams != streams)
        {
            return (
                null,
                await RefuseTracedAsync(
                        new Refusal(
                            ErrorCodes.ToolNotFound,
                            streams
                                ? $"This peer has no tool '{name}' that streams; tool.list tells which do."
                                : $"This peer has no tool '{name}' that answers in one piece; tool.discover lists what there is."
                        )
                    )
                    .ConfigureAwait(false)
            );
        }

        if (services.Catalog.Schemas.Check(tool.Definition.InputSchema, command.Params) is { } invalid)
        {
            return (null, await RefuseTracedAsync(invalid).ConfigureAwait(false));
        }

        if (await ReserveAsync(Amount.Zero(tool.Definition.Price.Currency), channelKey: null).ConfigureAwait(false) is { } refused)
        {
            return (null, refused);
        }

        return
            await services.Catalog.Runners.For(tool.Provider).PrepareAsync(tool.Definition, tool.Provider.Configuration, deadline).ConfigureAwait(false)
                is { } unready
            ? (null, await ReleaseAsync(unready).ConfigureAwait(false))
            : (tool, null);
    }

    /// <summary>What kind of step the session's trace gets.</summary>
    protected virtual string StepKind => StepKinds.Tool;

    protected Refusal TimedOut(string what = "The tool") =>
        new(ErrorCodes.Timeout, $"{what} did not answer within {command.Timeout.TotalMilliseconds:0} ms; give it a larger timeoutMs.");

    private TraceStep Step(InvocationResult result) => Step(result.Cost, result.Ok, result.Error, result.Content);

    private TraceStep Step(Amount cost, bool ok, string? error, string? output) =>
        new(
            0,
            StepKind,
            command.ToolId.Value,
            _startedAt,
            Elapsed,
            cost,
            ok,
            error,
            CutText.ToLength(command.Params, TraceCharacters),
            output is null ? null : CutText.ToLength(output, TraceCharacters)
        );
}
