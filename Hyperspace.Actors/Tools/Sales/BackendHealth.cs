using System.Collections.Concurrent;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Cluster.Sharding;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Actors.Tools.Sales;

/// <summary>Reports that this process has found a tool's backend down, or working again.</summary>
internal sealed record BackendChanged(string Tool, bool IsDown);

/// <summary>
/// A circuit breaker for each tool. A buyer's arguments can make a working backend fail, so consecutive failures mark a tool as unavailable only with
/// independent evidence: a probe fails too, or two trusted callers do. In a cluster, the failures of all processes count, but each process
/// decides by its own probe, because an outage may affect only one machine. This type is thread-safe.
/// </summary>
internal sealed class BackendHealth(ProviderServices peer, ToolCatalog catalog, SharedSales? cluster = null)
{
    private const string Strangers = "strangers";
    private const int UncountedServerErrors = ToolLimits.ServerErrorsBeforeOutage - ToolLimits.FailuresBeforeOutage;
    private static readonly TimeSpan ProbeTimeout = TimeSpan.FromSeconds(3);
    private static readonly TimeSpan RecoveryPollInterval = TimeSpan.FromMilliseconds(500);
    private static readonly Refusal Unavailable = new(
        ErrorCodes.PeerUnreachable,
        "The tool is unavailable, because its backend is down. Nothing was charged. Try again later, or use another tool."
    );

    // Only offered tools have entries.
    private readonly ConcurrentDictionary<string, Failures> _failing = new();

    /// <summary>Raised when a tool becomes unavailable or recovers.</summary>
    public event Action<BackendChanged>? Changed;

    public bool IsDown(RegisteredTool tool) => Find(tool) is { IsDown: true };

    /// <summary>Returns the state of a tool whose recent calls all failed in its backend, or null.</summary>
    public FailingTool? Describe(RegisteredTool tool) =>
        Find(tool) is { Count: >= ToolLimits.FailuresBeforeOutage } failures ? new(tool.Definition.Name, failures.Error, failures.IsDown) : null;

    /// <summary>Returns a refusal if a tool is unavailable. Each caller gets an occasional trial, because the probe can be wrong.</summary>
    public async ValueTask<Refusal?> AdmitAsync(RegisteredTool tool, string? caller)
    {
        await RecheckAsync(tool).ConfigureAwait(false);
        if (Find(tool) is not { IsDown: true } failures)
        {
            return null;
        }

        lock (failures)
        {
            var party = GetParty(caller);
            if (failures.TriedAt.TryGetValue(party, out var tried) && peer.Time.GetElapsedTime(tried) < ToolLimits.OutageCheckInterval)
            {
                return Unavailable;
            }

            failures.TriedAt[party] = peer.Time.GetTimestamp();
            return null;
        }
    }

    /// <summary>Probes an unavailable tool, and ends its outage if the backend responds.</summary>
    public async Task RecheckAsync(RegisteredTool tool)
    {
        if (Find(tool) is not { IsDown: true } failures)
        {
            return;
        }

        // A probe that never saw the outage cannot show its end.
        var hasLapsed = peer.Time.GetElapsedTime(failures.DownAt) >= ToolLimits.UnprobedOutageDuration;
        if (failures.Probed == BackendStatus.Up && !hasLapsed)
        {
            return;
        }

        var status = await ProbeAsync(tool, failures).ConfigureAwait(false);
        var hasImproved = status < failures.Probed;
        if (hasImproved || (hasLapsed && status != BackendStatus.Down))
        {
            Clear(tool.Definition.Name);
        }
    }

    /// <summary>Probes an unavailable tool until its outage ends. All waiting callers share the probes.</summary>
    /// <exception cref="OperationCanceledException">The token was canceled.</exception>
    public async Task WaitForRecoveryAsync(RegisteredTool tool, CancellationToken cancellationToken)
    {
        while (Find(tool) is { IsDown: true } failures && catalog.FindRegistered(tool.Definition.Name)?.Provider == tool.Provider)
        {
            lock (failures)
            {
                failures.Poll = failures.Poll.IsCompleted ? PollAsync() : failures.Poll;
            }

            await failures.Poll.WaitAsync(cancellationToken).ConfigureAwait(false);
        }

        async Task PollAsync()
        {
            await Task.Delay(RecoveryPollInterval, peer.Time, CancellationToken.None).ConfigureAwait(false);
            await RecheckAsync(tool).ConfigureAwait(false);
        }
    }

    /// <summary>Forgets a tool's failures, because its backend has handled a call or the tool was removed.</summary>
    public void Clear(string tool)
    {
        cluster?.ClearFailures(tool);
        if (_failing.TryRemove(tool, out var failures) && failures.IsDown)
        {
            Changed?.Invoke(new(tool, IsDown: false));
        }
    }

    /// <summary>Records that a call failed in the backend. Returns whether the tool is now marked as unavailable.</summary>
    public async Task<bool> RecordFailureAsync(RegisteredTool tool, string? caller, string error, BackendStatus status = BackendStatus.Down)
    {
        var name = tool.Definition.Name;
        var failures = _failing.AddOrUpdate(name, _ => new(tool.Provider), (_, known) => known.Provider == tool.Provider ? known : new(tool.Provider));
        var party = GetParty(caller);
        lock (failures)
        {
            failures.TriedAt[party] = peer.Time.GetTimestamp();
            if (status == BackendStatus.Erring)
            {
                failures.ServerErrors++;
                if (failures.ServerErrors <= UncountedServerErrors)
                {
                    return failures.IsDown;
                }
            }
        }

        var probed = await ProbeAsync(tool, failures).ConfigureAwait(false);
        lock (failures)
        {
            failures.Count = Math.Max(failures.Count, cluster?.CountFailures(name) ?? 0) + 1;
            if (status == BackendStatus.Down && probed == BackendStatus.Down)
            {
                cluster?.AddFailure(name, ToolLimits.FailuresBeforeOutage);
            }

            failures.Error = error;
            failures.Probed = probed;
            if (IsConfirmed(failures, status) && failures is { IsDown: false, Count: >= ToolLimits.FailuresBeforeOutage })
            {
                failures.IsDown = true;
                failures.DownAt = peer.Time.GetTimestamp();
                Changed?.Invoke(new(name, IsDown: true));
            }

            return failures.IsDown;
        }
    }

    /// <summary>Records a call that was stopped without a response. A tool may simply be slow, so the call counts only if a probe fails.</summary>
    public async Task RecordSilenceAsync(RegisteredTool tool, string? caller)
    {
        if (await ProbeOnceAsync(tool).ConfigureAwait(false) == BackendStatus.Down)
        {
            await RecordFailureAsync(tool, caller, "The backend does not respond.").ConfigureAwait(false);
        }
    }

    /// <summary>Probes the tools that have failed often enough in the cluster, although this process may have served none of those calls.</summary>
    public Task ConfirmOutagesAsync() =>
        Task.WhenAll(
            from tool in catalog.State.Tools.Values
            where cluster?.CountFailures(tool.Definition.Name) >= ToolLimits.FailuresBeforeOutage && !IsDown(tool)
            select RecordSilenceAsync(tool, caller: null)
        );

    // A working server can fail on bad arguments and on a probe's empty body alike, so a probe confirms nothing if either got status 500.
    private static bool IsConfirmed(Failures failures, BackendStatus call)
    {
        var isConfirmedByProbe = call == BackendStatus.Down && failures.Probed == BackendStatus.Down;
        var trustedCallers = failures.TriedAt.Keys.Count(party => party != Strangers);
        return isConfirmedByProbe || trustedCallers > 1;
    }

    private string GetParty(string? caller) => caller is not null && peer.Directory.IsTrusted(caller) ? caller : Strangers;

    private Failures? Find(RegisteredTool tool) =>
        _failing.TryGetValue(tool.Definition.Name, out var failures) && failures.Provider == tool.Provider ? failures : null;

    private Task<BackendStatus> ProbeAsync(RegisteredTool tool, Failures failures)
    {
        lock (failures)
        {
            if (failures.Probe is null || failures.Probe.IsCompleted)
            {
                failures.Probe = ProbeOnceAsync(tool);
            }

            return failures.Probe;
        }
    }

    private async Task<BackendStatus> ProbeOnceAsync(RegisteredTool tool)
    {
        using var timeout = new CancellationTokenSource(ProbeTimeout, peer.Time);
        try
        {
            return await catalog.Runners.GetRunner(tool.Provider).ProbeAsync(tool.Definition, tool.Provider.Configuration, timeout.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is OperationCanceledException or ObjectDisposedException || FailureReasons.IsHttpFailure(e))
        {
            return BackendStatus.Down;
        }
    }

    private sealed class Failures(ToolProvider provider)
    {
        public ToolProvider Provider => provider;
        public long Count { get; set; }
        public string Error { get; set; } = "";
        public long ServerErrors { get; set; }
        public BackendStatus Probed { get; set; }
        public bool IsDown { get; set; }
        public long DownAt { get; set; }
        public Dictionary<string, long> TriedAt { get; } = [];
        public Task<BackendStatus>? Probe { get; set; }
        public Task Poll { get; set; } = Task.CompletedTask;
    }
}
