using Hyperspace.Libp2p.Transports;

namespace Hyperspace.Libp2p.Switch;

/// <content>Handles local network changes, which can silently drop connections and change this peer's addresses.</content>
public sealed partial class Libp2pSwitch
{
    // A network change has several steps, and each raises an event.
    private static readonly TimeSpan NetworkChangeDebounceDelay = TimeSpan.FromMilliseconds(250);
    private int _networkChangePending;
    private string? _interfaceAddresses;

    /// <summary>
    /// Raised when this machine's addresses change, when it wakes from sleep, and when all connections to the internet fail together. Services should discard
    /// their backoff and retry. Handlers must not block.
    /// </summary>
    public event Action? NetworkChanged;

    /// <summary>
    /// Handles a change of the local IP addresses. Probes all connections, redials peers whose connections are dead, and pushes the new addresses to connected
    /// peers.
    /// </summary>
    internal void OnNetworkChanged()
    {
        _dns = null;
        _dialer.Backoff.Clear();
        _responsiveness.ForgetTimeouts();
        CheckAllConnections();
        NotifyAddressesChanged();
        NetworkChanged?.Invoke();
    }

    private void CheckAllConnections()
    {
        var connections = _connections.All;
        foreach (var connection in connections)
        {
            connection.MarkSuspect();
        }

        foreach (var peer in connections.Select(c => c.RemotePeer).Distinct())
        {
            StartLivenessCheck(peer);
        }
    }

    private void OnAddressChanged(object? sender, EventArgs e)
    {
        if (Interlocked.Exchange(ref _networkChangePending, 1) == 0)
        {
            _tasks.Run(DebounceNetworkChangeAsync);
        }
    }

    // On Linux, a plugged-in cable or a new IPv6 prefix raises only this event, but so does every route change.
    private void OnAvailabilityChanged(object? sender, EventArgs e)
    {
        var current = GetInterfaceAddresses();
        if (Interlocked.Exchange(ref _interfaceAddresses, current) != current)
        {
            OnAddressChanged(sender, e);
        }
    }

    private static string GetInterfaceAddresses()
    {
        LocalAddresses.Invalidate();
        return string.Join(' ', LocalAddresses.All.Where(a => !a.IsIPv6LinkLocal));
    }

    private async Task DebounceNetworkChangeAsync()
    {
        await Task.Delay(NetworkChangeDebounceDelay, _options.TimeProvider, _stopped).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        Volatile.Write(ref _networkChangePending, 0);
        OnNetworkChanged();
    }
}
