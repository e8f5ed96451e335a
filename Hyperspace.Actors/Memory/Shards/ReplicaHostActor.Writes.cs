using Akka.Actor;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Memory;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Actors.Memory.Shards;

/// <summary>The part of the actor that grants storage quotas and routes records to shards.</summary>
internal sealed partial class ReplicaHostActor
{
    private void RegisterShardHandlers()
    {
        Receive<ShardMessages.Put>(OnPut);
        Receive<MemoryCommands.GrantQuota>(command =>
        {
            var grant = new StorageGrant(command.Author, command.Bytes, command.Until);
            _services.Store.GrantAsync(grant, _services.Time.GetUtcNow()).PipeTo(Self, Sender, () => new Granted(grant), e => new Granted(grant, e.Message));
        });
        Receive<Granted>(granted =>
        {
            if (granted.Failure is null)
            {
                _quota.Add(granted.Grant);
            }

            Sender.Tell(
                granted.Failure is null ? Akka.Done.Instance : new Refusal(ErrorCodes.JournalFailed, "Failed to persist the quota grant: " + granted.Failure)
            );
        });
        Receive<ShardMessages.Compare>(compare =>
        {
            if (_shards.TryGetValue(compare.Vnode, out var shard))
            {
                shard.Forward(compare);
            }
            else
            {
                Sender.Tell(Replication.SetReconciliation.CreateReply(compare.Request, Replication.IdSet.Empty, (ids, _) => ([], ids.Count)));
            }
        });
        Receive<ShardMessages.FindMissing>(missing =>
        {
            if (_shards.TryGetValue(missing.Vnode, out var shard))
            {
                shard.Forward(missing);
            }
            else
            {
                Sender.Tell(new MemoryMissingReply { Ids = { missing.Request.Ids } });
            }
        });
        Receive<ShardMessages.Changed>(changed =>
        {
            _maintenance.Set(changed.Vnode, changed.Content, changed.HasChanged, _services.Time.GetUtcNow());
            if (!Timers.IsTimerActive(nameof(PublishDue)))
            {
                Timers.StartSingleTimer(nameof(PublishDue), PublishDue.Instance, PublishDelay);
            }
        });
    }

    private void OnPut(ShardMessages.Put put)
    {
        // The ring places only published records. The author chooses the replicas of all others.
        var isPlacedByRing = put.Records.Any(record => record.Route == RecordRoute.Ring);
        if (!_services.HostsReplicas || (isPlacedByRing && !_ring.PreferenceList(put.Vnode).Contains(_services.LocalPeerId)))
        {
            Sender.Tell(
                new Refusal(
                    ErrorCodes.NotFound,
                    "This peer does not host the vnode (partition) that these records belong to. "
                        + "Send the records to one of the peers that host that partition."
                )
            );
            return;
        }

        GetOrCreateShard(put.Vnode).Forward(put);
    }

    private IActorRef GetOrCreateShard(int vnode)
    {
        if (!_shards.TryGetValue(vnode, out var shard))
        {
            _shards[vnode] = shard = Context.ActorOf(ActorProps.Create(() => new MemoryShardActor(vnode, _services, _quota)));

            // A shard that fails to write restarts from disk. If it cannot read either, it stops until it is needed again.
            Context.WatchWith(shard, new ShardStopped(vnode));
        }

        return shard;
    }

    private sealed record ShardStopped(int Vnode);

    private sealed record PublishDue
    {
        public static PublishDue Instance { get; } = new();
    }

    private sealed record Granted(StorageGrant Grant, string? Failure = null);
}
