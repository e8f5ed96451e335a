using System.Net.Security;

namespace Hyperspace.Actors.Runtime.Cluster.Forwarding;

/// <summary>
/// The forwarded connections that the leader serves. A frozen follower keeps its connections open, so its workers would keep their slots and tasks. A follower
/// states its <see cref="Common.ProcessStatus.Name"/> as the TLS server name of each connection, and as its Akka role. This type is thread-safe.
/// </summary>
internal sealed class FollowerConnections
{
    private readonly Dictionary<CancellationTokenSource, string> _open = [];

    /// <summary>Serves a connection. The token that the function receives is also canceled by <see cref="Close"/>.</summary>
    public async Task ServeAsync(SslStream caller, Func<CancellationToken, Task> serve, CancellationToken cancellationToken)
    {
        using var closing = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        lock (_open)
        {
            _open.Add(closing, caller.TargetHostName);
        }

        try
        {
            await serve(closing.Token).ConfigureAwait(false);
        }
        finally
        {
            lock (_open)
            {
                _open.Remove(closing);
            }
        }
    }

    /// <summary>Closes the current connections of the follower that has these roles.</summary>
    public void Close(IReadOnlySet<string> roles)
    {
        lock (_open)
        {
            // A connection can remove itself during its cancellation.
            _open.Where(connection => roles.Contains(connection.Value)).ToList().ForEach(connection => connection.Key.Cancel());
        }
    }
}
