using Hyperspace.Actors.Configuration;
using Hyperspace.Actors.Tools.Members;
using Hyperspace.Host.Common.Logging;

namespace Hyperspace.Host.Process;

/// <summary>What a process does while another one runs the peer: it warms up, runs MCP servers for that one, and is a member of its cluster.</summary>
internal sealed class Standby : IAsyncDisposable
{
    private readonly WarmUp _warmUp;
    private readonly StandbyWorker? _worker;
    private readonly ClusterMember? _member;

    public Standby(PeerOptions options, LogSettings log, Action<string> tell)
    {
        _warmUp = new WarmUp(options.Database?.Status);
        if (options.Database is { Cluster: not null } shared)
        {
            _worker = new StandbyWorker(shared.Status, options.DataDirectory, TimeProvider.System, tell);
            _member = shared.Listen is null ? null : new ClusterMember(options, log, tell);
        }
    }

    /// <summary>Begins, once.</summary>
    public void Begin()
    {
        _warmUp.Begin();
        _worker?.Begin();
        _member?.Begin();
    }

    /// <summary>This process runs the peer now. What takes longer to end is left to <see cref="DisposeAsync"/>.</summary>
    public Task CancelAsync() =>
        Task.WhenAll(_warmUp.CancelAsync(), _worker?.CancelAsync() ?? Task.CompletedTask, _member?.StopAsync(hasTermEnded: true) ?? Task.CompletedTask);

    /// <summary>Waits until all of it has ended.</summary>
    public async ValueTask DisposeAsync()
    {
        await (_member?.DisposeAsync() ?? ValueTask.CompletedTask);
        await _warmUp.DisposeAsync();
        await (_worker?.DisposeAsync() ?? ValueTask.CompletedTask);
    }
}
