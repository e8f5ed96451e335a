using Hyperspace.Host.Common;

namespace Hyperspace.Tests;

/// <summary>Helpers for peers that run as child processes.</summary>
internal static class ChildPeers
{
    /// <summary>Waits until a condition that queries child processes is true. Failed API calls are retried.</summary>
    /// <exception cref="TimeoutException">The condition did not become true in time. The message includes the logs of the processes.</exception>
    public static async Task UntilAsync(string what, Func<Task<bool>> condition, params (string Name, ChildPeer Peer)[] peers)
    {
        CommandException? last = null;
        try
        {
            await Eventually.TrueAsync(LookAsync, what: what);
        }
        catch (TimeoutException e)
        {
            var logs = await Task.WhenAll(peers.Select(async peer => $"{peer.Name}: {await File.ReadAllTextAsync(peer.Peer.LogFile)}"));
            throw new TimeoutException($"{e.Message} {last?.Message} {string.Join('\n', logs)}", e);
        }

        async Task<bool> LookAsync()
        {
            try
            {
                return await condition();
            }
            catch (CommandException e)
            {
                last = e;
                return false;
            }
        }
    }
}
