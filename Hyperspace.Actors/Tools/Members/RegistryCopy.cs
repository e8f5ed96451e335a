using Akka.Actor;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Tools.Registry;

namespace Hyperspace.Actors.Tools.Members;

/// <summary>
/// A cluster member's read copy of the gateway's tool registry. Each call carries the gateway's registry version at its arrival, so a member never serves a
/// call with an outdated tool or price.
/// </summary>
internal sealed class RegistryCopy
{
    private const string Name = "tools";
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);
    private volatile Known _known = new(0);

    /// <summary>Creates the read copy on a member and keeps <paramref name="catalog"/> up to date.</summary>
    public RegistryCopy(ActorSystem system, ToolCatalog catalog) => ReadCopies.Subscribe<Content>(system, Name, copy =>
        {
            catalog.State = (ToolRegistryState)ToolsJournal.Format.FromBytes(copy.Manifest, copy.Snapshot);
            var former = _known;
            _known = new Known(copy.Version);
            former.Replaced.SetResult();
        });

    /// <summary>Creates the action that the gateway invokes to publish the current catalog to the members.</summary>
    public static Action Writer(ActorSystem system, ToolCatalog catalog)
    {
        var write = ReadCopies.CreatePublisher(system, Name, Pause);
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

    /// <summary>Waits until the copy has at least the given version. Returns false if <see cref="ClusterLimits.ReadCopyTimeout"/> elapses first.</summary>
    public async ValueTask<bool> ReachesAsync(long version, TimeProvider time, CancellationToken cancellationToken)
    {
        var started = time.GetTimestamp();
        while (_known is var known && known.Version < version)
        {
            var left = ClusterLimits.ReadCopyTimeout - time.GetElapsedTime(started);
            if (left <= TimeSpan.Zero)
            {
                return false;
            }

            await known.Replaced.Task.WaitAsync(left, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
        }

        return true;
    }

    /// <summary>The registered tools, serialized in the registry's snapshot format.</summary>
    internal sealed record Content(long Version, string Manifest, byte[] Snapshot) : IInternalMessage;

    private sealed record Known(long Version)
    {
        public TaskCompletionSource Replaced { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
