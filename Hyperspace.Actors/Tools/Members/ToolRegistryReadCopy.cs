using Akka.Actor;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Tools.Registry;

namespace Hyperspace.Actors.Tools.Members;

/// <summary>
/// A cluster member's read-only copy of the tool registry. The leader process (the gateway) maintains the registry and tags each incoming call with the current
/// registry version. The member waits until its copy has reached that version, so it never serves a call with an outdated tool or price.
/// </summary>
internal sealed class ToolRegistryReadCopy
{
    private const string Name = "tools";
    private static readonly TimeSpan WriteDelay = TimeSpan.FromMilliseconds(20);
    private volatile VersionSignal _current = new(0);

    /// <summary>Creates a cluster member's read-only copy of the tool registry. The copy keeps <paramref name="catalog"/> up to date.</summary>
    public ToolRegistryReadCopy(ActorSystem system, ToolCatalog catalog) => ReadCopies.Subscribe<Content>(system, Name, copy =>
        {
            catalog.State = (ToolRegistryState)ToolsJournal.Format.FromBytes(copy.Manifest, copy.Snapshot);
            var previous = _current;
            _current = new VersionSignal(copy.Version);
            previous.Replaced.SetResult();
        });

    /// <summary>Creates the action that the leader process invokes to send the current tool catalog to the cluster's other processes.</summary>
    public static Action CreateWriter(ActorSystem system, ToolCatalog catalog)
    {
        var write = ReadCopies.CreatePublisher(system, Name, WriteDelay);
        return () =>
        {
            var (version, tools) = (catalog.Version, catalog.State.Tools);
            write(() =>
            {
                // Omit agent cards, which are large, and MCP servers, which members do not start.
                var offered = tools.Select(t => KeyValuePair.Create(t.Key, t.Value with { Definition = t.Value.Definition with { Card = null } }));
                var state = ToolRegistryState.Empty with { Tools = ToolRegistryState.Empty.Tools.AddRange(offered) };
                return new Content(version, ToolsJournal.Format.GetManifest(state), ToolsJournal.Format.ToBytes(state));
            });
        };
    }

    /// <summary>
    /// Waits until this copy of the tool registry has at least the given version. Returns false if <see cref="ClusterLimits.ReadCopyTimeout"/> elapses first.
    /// </summary>
    public async ValueTask<bool> WaitForVersionAsync(long version, TimeProvider time, CancellationToken cancellationToken)
    {
        var started = time.GetTimestamp();
        while (_current is var current && current.Version < version)
        {
            var remaining = ClusterLimits.ReadCopyTimeout - time.GetElapsedTime(started);
            if (remaining <= TimeSpan.Zero)
            {
                return false;
            }

            await current.Replaced.Task.WaitAsync(remaining, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
        }

        return true;
    }

    /// <summary>The registered tools, serialized in the registry's snapshot format.</summary>
    internal sealed record Content(long Version, string Manifest, byte[] Snapshot) : IInternalMessage;

    private sealed record VersionSignal(long Version)
    {
        public TaskCompletionSource Replaced { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
