namespace Hyperspace.Libp2p.Switch;

/// <content>Handles local network changes, which can silently drop connections and change this peer's addresses.</content>
public sealed partial class Libp2pSwitch
{
    // A network change has several steps, and each raises an event.
    private static readonly TimeSpan MovePause = TimeSpan.FromMilliseconds(250);
    private int _moving;

    /// <summary>
    /// Handles a change of the local IP addresses. Probes all connections, redials peers whose connections are dead, and pushes the new addresses to connected
    /// peers.
    /// </summary>
    internal void Moved()
    {
        _dialer.Backoff.Clear();
        foreach (var peer in _connections.All.Select(c => c.RemotePeer).Distinct())
        {
            Doubt(peer);
        }

        PushIdentify();
    }

    private void OnAddressChanged(object? sender, EventArgs e)
    {
        if (Interlocked.Exchange(ref _moving, 1) == 0)
        {
            _tasks.Run(MoveAsync);
        }
    }

    private async Task MoveAsync()
    {
        await Task.Delay(MovePause, _options.TimeProvider, _stopped).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Volatile.Write(ref _moving, 0);
        Moved();
    }
}
