using Akka.Actor;
using Hyperspace.Actors.Cluster.Sharding;
using Hyperspace.Actors.Cluster.Transport;
using Hyperspace.Actors.Tools.Registry;

namespace Hyperspace.Actors.Tools.Members;

/// <summary>
/// A member's copy of the tools that the gateway's registry offers. Each call names the version that the gateway had when it came, so none is served by
/// a price or a tool that was changed before.
/// </summary>
internal sealed class RegistryCopy
{
    private const string Name = "tools";
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(20);
    private volatile Known _known = new(0);

    /// <summary>At a member: keeps <paramref name="catalog"/> up.</summary>
    public RegistryCopy(ActorSystem system, ToolCatalog catalog) => ReadCopies.Follow<Content>(system, Name, copy =>
        {
            catalog.State = (ToolRegistryState)ToolsJournal.Format.FromBytes(copy.Manifest, copy.Snapshot);
            var former = _known;
            _known = new Known(copy.Version);
            former.Replaced.SetResult();
        });

    /// <summary>At the gateway: what copies the catalog as it is when it is called.</summary>
    public static Action Writer(ActorSystem system, ToolCatalog catalog)
    {
        var write = ReadCopies.Writer(system, Name, Pause);
        return () =>
        {
            var (version, tools) = (catalog.Version, catalog.State.Tools);
            write(() =>
            {
                // Members need neither the cards, which are long, nor the servers, which they do not start.
                var offered = tools.Select(t => KeyValuePair.Create(t.Key, t.Value with { Definition = t.Value.Definition with { Card = null } }));
                var state = ToolRegistryState.Empty with { Tools = ToolRegistryState.Empty.Tools.AddRange(offered) };
                return new Content(version, ToolsJournal.Format.ManifestOf(state), ToolsJournal.Format.ToBytes(state));
            });
        };
    }

    /// <summary>Waits until the copy has that version or a later one; false when it has not after <see cref="ClusterLimits.CopyWait"/>.</summary>
    public async ValueTask<bool> ReachesAsync(long version, TimeProvider time, CancellationToken cancellationToken)
    {
        var started = time.GetTimestamp();
        while (_known is var known && known.Version < version)
        {
            var left = ClusterLimits.CopyWait - time.GetElapsedTime(started);
            if (left <= TimeSpan.Zero)
            {
                return false;
            }

            await known.Replaced.Task.WaitAsync(left, time, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            cancellationToken.ThrowIfCancellationRequested();
        }

        return true;
    }

    /// <summary>The tools, as a snapshot of the registry's journal has them.</summary>
    internal sealed record Content(long Version, string Manifest, byte[] Snapshot) : IInternalMessage;

    private sealed record Known(long Version)
    {
        public TaskCompletionSource Replaced { get; } = new(TaskCreationOptions.RunContinuationsAsynchronously);
    }
}
