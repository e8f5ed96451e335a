using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Host.Common.Logging;

namespace Hyperspace.Host.Process;

/// <summary>
/// The background work that a process does while it is a follower in a cluster. It warms up the JIT and joins the leader's
/// Akka cluster.
/// </summary>
internal sealed class FollowerServices : IAsyncDisposable
{
    // Cluster heartbeats run on the thread pool, which grows very slowly while the CPU is busy. A burst of first calls blocks its threads in the JIT compiler.
    private const int MinWorkerThreads = 32;
    private readonly JitWarmUp _warmUp;
    private readonly ClusterFollower? _follower;

    public FollowerServices(PeerOptions options, LogSettings log, Action<string> warn)
    {
        _warmUp = new JitWarmUp(options.Database?.Status, warn);
        if (options.Database is { Cluster: not null } shared)
        {
            ThreadPool.GetMinThreads(out var workers, out var completionPorts);
            ThreadPool.SetMinThreads(Math.Max(workers, MinWorkerThreads), completionPorts);
            _follower = shared.Listen is null ? null : new ClusterFollower(options, log, warn);
        }
    }

    /// <summary>Starts the follower's background work. Call this method only once.</summary>
    public void Start()
    {
        _warmUp.Start();
        _follower?.Start();
    }

    /// <summary>Cancels the follower's work because this process has become the leader. Slower cleanup is deferred to <see cref="DisposeAsync"/>.</summary>
    public Task CancelAsync() => Task.WhenAll(_warmUp.CancelAsync(), _follower?.StopAsync(hasTermEnded: true) ?? Task.CompletedTask);

    /// <summary>Waits until all of the follower's background work has stopped.</summary>
    public async ValueTask DisposeAsync()
    {
        await (_follower?.DisposeAsync() ?? ValueTask.CompletedTask);
        await _warmUp.DisposeAsync();
    }
}
