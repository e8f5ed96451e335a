using System.Collections.Concurrent;
using Akka.Actor;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Micropayments.Channels;
using Hyperspace.Actors.Micropayments.Metering;
using Hyperspace.Actors.Micropayments.Quotas;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Actors.Runtime.Files;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Invocation;
using Hyperspace.Actors.Tools.Mcp;
using Hyperspace.Actors.Tools.Queueing;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Activity;
using Hyperspace.Contracts.Circles;
using Hyperspace.Contracts.Inference;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Tools;
using Hyperspace.Libp2p;
using Microsoft.Extensions.DependencyInjection;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>The tools, limits and reports that all sales of a process share, whatever their protocol and payment method. This type is thread-safe.</summary>
internal sealed class Seller(
    ProviderServices peer,
    ToolCatalog catalog,
    PaidStreams channels,
    ToolResultCache results,
    Action<CallServed> report,
    CallLog log,
    DailyQuotas quotas,
    SharedSales? cluster = null
)
{
    private static readonly TimeSpan DrainTimeout = TimeSpan.FromSeconds(1);
    private readonly InFlightCalls _calls = new();
    private readonly InFlightCalls _tasks = new();

    public ProviderServices Peer { get; } = peer;
    public ToolCatalog Catalog { get; } = catalog;
    public PaidStreams Channels => channels;
    public ToolResultCache Results => results;
    public CallLog Log => log;
    public DailyQuotas Quotas => quotas;
    public BackendHealth Backends { get; } = new(peer, catalog, cluster);
    public ToolSlots Slots { get; } = new(peer.Time, cluster);
    public RefundThrottle Refunds { get; } = new(caller => !peer.Directory.IsTrusted(caller), peer.Time);
    public FairQueue PaidRuns { get; } = FairQueue.WithHeadroom(ToolLimits.MaxPaidRuns);
    public FairQueue FreeRuns { get; } = FairQueue.WithHeadroom(ToolLimits.MaxFreeRuns);
    public UnsentResponseLimiter Responses { get; } = new() { IsStranger = caller => !peer.Directory.IsTrusted(caller) };

    /// <summary>The sales that continue if their buyers disconnect. A retry joins its sale, so one payment never runs a tool twice.</summary>
    public ConcurrentDictionary<CallKey, Sale> Running { get; } = new();

    /// <summary>Whether new sales are refused.</summary>
    public bool IsStopping => _calls.IsStopping;

    /// <summary>The files, or null in a cluster's follower.</summary>
    public FileStore? Files { get; private init; }

    /// <summary>The ID of this process in its cluster, or null if there is no cluster.</summary>
    public long? ProcessId { get; private init; }

    /// <summary>The refusal for a call that arrives while this peer is shutting down. The call has no effect.</summary>
    public static Refusal ShuttingDown { get; } = new(ErrorCodes.PeerUnreachable, "The peer is shutting down. Try again shortly.");

    /// <summary>Creates the seller of a process.</summary>
    public static Seller Create(IServiceProvider services)
    {
        var system = services.GetRequiredService<ActorSystem>();
        var peer = services.GetRequiredService<ProviderServices>();
        var cluster = services.GetService<PeerCluster>();
        var seller = new Seller(
            peer,
            services.GetRequiredService<ToolCatalog>(),
            PaidStreams.For(system),
            services.GetRequiredService<ToolResultCache>(),
            system.Report,
            services.GetRequiredService<CallLog>(),
            services.GetRequiredService<DailyQuotas>(),
            cluster?.Sales
        )
        {
            Files = services.GetService<FileStore>(),
            ProcessId = PeerCluster.GetProcessId(system),
        };
        seller.Backends.Changed += system.EventStream.Publish;
        seller.Channels.Unsent.Refunded += seller.Refunds.RecordUnsent;
        if (cluster is { IsLeader: true })
        {
            cluster.Sales.FailuresChanged += () => seller.Backends.ConfirmOutagesAsync().LogFailure(peer.Log, "probe a tool's backend");
        }

        return seller;
    }

    /// <summary>
    /// Waits until the tool registry is loaded, then begins a call. The call counts as in flight until the returned object is disposed. Returns null if this
    /// peer is shutting down.
    /// </summary>
    public ValueTask<IDisposable?> TryBeginAsync(CancellationToken cancellationToken) => TryBeginAsync(isTask: false, cancellationToken);

    /// <inheritdoc cref="TryBeginAsync(CancellationToken)"/>
    public async ValueTask<IDisposable?> TryBeginAsync(bool isTask, CancellationToken cancellationToken)
    {
        await Catalog.Loaded.WaitAsync(cancellationToken).ConfigureAwait(false);
        return (isTask ? _tasks : _calls).TryBegin();
    }

    /// <summary>Stops accepting calls, ends those that only wait for a busy server, and waits briefly for the others to finish.</summary>
    public Task StopAsync(TimeSpan? timeout = null) =>
        Task.WhenAll(
            StopCallsAsync(timeout ?? DrainTimeout),
            _tasks.StopAsync(timeout ?? DrainTimeout, Peer.Time),
            Slots.LimitedCalls.StopAsync(timeout ?? DrainTimeout, Peer.Time),
            Slots.Draining.CancelAsync()
        );

    /// <summary>Stops and waits for the sales that a restart would lose, which are all but other peers' tasks.</summary>
    public Task StopCallsAsync(TimeSpan timeout) => _calls.StopAsync(timeout, Peer.Time);

    /// <summary>Returns whether this process is running a call or has cached its result.</summary>
    public bool HasCall(CallKey key) => Running.ContainsKey(key) || results.Find(key, fingerprint: "").IsConflict;

    /// <summary>Returns whether this process is running a free call or has cached its result.</summary>
    public bool HasFreeCall(CallKey key, string fingerprint) =>
        Running.GetValueOrDefault(key) is { IsPaid: false } || results.Find(key, fingerprint).Outcome is not null;

    /// <summary>Returns whether the limits for strangers apply to a caller.</summary>
    public bool IsStranger(string caller) => !Peer.Directory.IsTrusted(caller);

    /// <summary>Returns a refusal if a caller has too many unread responses, or null.</summary>
    public Refusal? CheckResponses(string caller) =>
        Responses.IsFullFor(caller)
            ? new Refusal(ErrorCodes.RateLimited, "Too many large responses are still being sent to you. Finish reading them, then try again.")
            : null;

    /// <summary>
    /// Finds a tool and validates a call to it. A caller outside the tool's audience gets the same refusal as for a missing tool. Without a calling peer, as in
    /// an HTTP sale, only public tools are found.
    /// </summary>
    public async ValueTask<ToolOrder> FindAsync(string name, string parameters, bool streams, PeerId? caller, CancellationToken cancellationToken)
    {
        var tool = Catalog.FindRegistered(name) is { Definition.Audience: var audience } found && Offers(audience, caller) ? found : null;
        var refusal = tool switch
        {
            null when Slots.FindDeparted(name) is { } departed && Offers(departed.Audience, caller) => SlotPool.Absent,
            _ when tool is null || !Catalog.State.Tools.ContainsKey(name) => new Refusal(
                ErrorCodes.ToolNotFound,
                $"This peer offers no tool '{(name.Length <= ToolDefinitionValidation.MaxNameLength ? name : "…")}'. Run discovery again."
            ),
            { Definition.Streams: false } when streams => new(ErrorCodes.InvalidParams, $"'{name}' is not a streaming tool. Call it with tool.invoke."),
            { Definition.Streams: true } when !streams => new(ErrorCodes.InvalidParams, $"'{name}' is a streaming tool. Call it with tool.stream."),
            _ => Catalog.Schemas.Validate(tool.Definition.InputSchema, parameters) ?? this.ValidateFiles(parameters, caller),
        };
        if (refusal is null)
        {
            return new ToolOrder(name, parameters, caller, tool, Refusal: null);
        }

        var block = await Catalog.FindBlockAsync(tool, caller?.ToString(), cancellationToken).ConfigureAwait(false);
        return new ToolOrder(name, parameters, caller, Tool: null, block ?? refusal);
    }

    /// <summary>Checks that an order is valid and its tool can run now, before any payment is accepted. Returns a refusal, or null.</summary>
    public async ValueTask<Refusal?> PrepareAsync(ToolOrder order, string? caller, CancellationToken cancellationToken)
    {
        if (order is not { Refusal: null, Cancels: false, Tool: { } tool })
        {
            return order.Refusal;
        }

        var runner = Catalog.Runners.GetRunner(tool.Provider);
        var refusal = await runner.PrepareAsync(tool.Definition, tool.Provider.Configuration, caller, cancellationToken).ConfigureAwait(false);
        if (refusal?.Code == ErrorCodes.BridgeFailed && runner.Type == McpRunner.TypeName)
        {
            await Backends.RecordFailureAsync(tool, caller, refusal.Message).ConfigureAwait(false);
        }

        if (runner.UsesFileStore && (order.Caller is null || IsStranger(order.Caller.ToString())))
        {
            refusal ??= Files?.ValidateStrangersQuota();
        }

        if (refusal is not null)
        {
            return refusal;
        }

        return await Backends.AdmitAsync(tool, caller ?? order.Caller?.ToString()).ConfigureAwait(false);
    }

    /// <summary>Takes the slot for a valid order. A peer waits in its own queue, so only an HTTP buyer waits here.</summary>
    public async ValueTask<Reply<Slot>> TakeSlotAsync(ToolOrder order, Payment payment, CancellationToken cancellationToken)
    {
        if (Slots.Find(order.Name, order.Tool!.Provider) is not { } pool)
        {
            return Slot.None;
        }

        if (order.Caller is null)
        {
            return await WaitForSlotAsync(pool, payment, cancellationToken).ConfigureAwait(false);
        }

        return pool.Take(payment.Account, IsStranger(payment.Account));
    }

    /// <summary>Waits for an HTTP buyer's slot. At least half of the time until its payment expires is left for the run.</summary>
    public Task<Reply<Slot>> WaitForSlotAsync(SlotPool pool, Payment payment, CancellationToken cancellationToken) =>
        pool.WaitAsync(payment.Account, IsStranger(payment.Account), payment.GetTimeLeft(2 * QueueLimits.HttpWaitTimeout) / 2, cancellationToken);

    /// <summary>Returns whether this peer serves an audience's tools and models to a peer, or to an HTTP client if the caller is null.</summary>
    public bool Offers(Audience audience, PeerId? caller) => Peer.Options.Profile == PeerProfile.Full && IsInAudience(caller, audience);

    /// <summary>Returns the maximum duration of an order's run.</summary>
    public TimeSpan GetMaxDuration(ToolOrder order) => IsRenewable(order) ? ToolLimits.MaxAgentRunDuration : GetRunnersMaxDuration(order);

    /// <summary>Returns whether an order's run may exceed its runner's maximum duration while the caller repeats the order.</summary>
    public bool IsRenewable(ToolOrder order) =>
        order is { Renews: true, Caller: { } caller }
        && GetRunnersMaxDuration(order) < ToolLimits.MaxAgentRunDuration
        && !(order.Price.IsZero && IsStranger(caller.ToString()));

    /// <summary>
    /// Signs the receipt for a paid call. The receipt's timestamp is the system time, because the payer checks the timestamp against its own clock.
    /// </summary>
    public SignedEnvelope SealReceipt(PeerId payer, string requestId, ToolDefinition? tool, Amount paid) =>
        Ratings.SealReceipt(
            Peer.Identity,
            payer,
            requestId,
            tool is { Audience.IsPublic: true } ? tool.Name : Ratings.HiddenToolName,
            paid,
            new HybridTime((ulong)Peer.Time.GetUtcNow().ToUnixTimeMilliseconds(), 0)
        );

    /// <summary>Logs a settled request for a tool or model, and reports it to this peer's observers.</summary>
    public void Report(string name, string arguments, Payment payment, TimeSpan duration, string? error, TokenUsage tokens = default, string errorDetail = "")
    {
        error = error is null ? null : Redactor.Apply(error, Audience.Private);
        if (error is null && arguments.Length > ToolLimits.MaxLoggedTaskLength && name.StartsWith(WorkerTags.TypePrefix, StringComparison.Ordinal))
        {
            arguments = $"[a task of {arguments.Length} characters]";
        }

        log.RecordInbound(name, payment.Payer, payment.Charged, error, duration);
        report(
            new CallServed(name, payment.Payer, payment.Charged, error is null, duration, error)
            {
                At = Peer.Time.GetUtcNow(),
                Arguments = Truncation.ToBytes(Redact(arguments), ToolLimits.MaxLoggedArgumentBytes),
                ErrorDetail = Truncation.ToLength(Redact(errorDetail), ToolLimits.MaxLoggedErrorLength),
                InputTokens = tokens.Input,
                OutputTokens = tokens.Output,
            }
        );

        // A credential is recognized only while it is whole, so the scan reaches beyond the logged part.
        static string Redact(string text) => Redactor.Apply(Truncation.ToLength(text, Reservation.MaxTraceLength), Audience.Private);
    }

    private TimeSpan GetRunnersMaxDuration(ToolOrder order) =>
        order.Tool is { } tool ? Catalog.Runners.GetRunner(tool.Provider).MaxRunDuration : ToolLimits.MaxRunDuration;

    // A blocked peer is in no audience. Its connection may still be open when the block is acknowledged.
    private bool IsInAudience(PeerId? caller, Audience audience) =>
        caller is null ? audience.IsPublic : Peer.Directory.IsInAudience(caller.ToString(), audience);
}
