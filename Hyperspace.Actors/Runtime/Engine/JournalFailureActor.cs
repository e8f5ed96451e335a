using Akka.Actor;
using Akka.Cluster.Sharding;
using Akka.Event;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Runtime.Engine;

/// <summary>Published to the event stream when an actor stops because its journal failed.</summary>
/// <param name="Actor">The actor that stopped. Its children stop with it.</param>
/// <param name="Reply">The reply to send for messages left in the mailboxes of the actor and its children.</param>
internal sealed record StoppedByJournal(IActorRef Actor, object Reply);

/// <summary>
/// Handles actors that stopped because their journal failed, and replies to the messages that they did not process. A stopped entity is restarted with backoff,
/// even if no new message arrives for it. This is because the entity may have background work to do.
/// </summary>
internal sealed class JournalFailureActor : HandlerActor, IWithTimers
{
    private static readonly TimeSpan InitialBackoff = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxBackoff = TimeSpan.FromSeconds(64);

    // The backoff resets after this long without a failure. The value must exceed the maximum backoff.
    private static readonly TimeSpan BackoffResetTimeout = TimeSpan.FromMinutes(2);
    private readonly Dictionary<ActorPath, (object Answer, int Times)> _stopped = [];

    public JournalFailureActor()
    {
        Receive<StoppedByJournal>(OnStopped);
        Receive<DeadLetter>(ReplyToDeadLetter);
        Receive<RestartEntity>(restart =>
        {
            restart.Region.Tell(new ShardRegion.StartEntity(Uri.UnescapeDataString(restart.Entity.Name)), ActorRefs.NoSender);
            Timers.StartSingleTimer(restart.Entity, new Forget(restart.Entity), BackoffResetTimeout);
        });
        Receive<Forget>(forget => _stopped.Remove(forget.Actor));
    }

    public ITimerScheduler Timers { get; set; } = null!;

    protected override void PreStart()
    {
        Context.System.EventStream.Subscribe(Self, typeof(StoppedByJournal));
        Context.System.EventStream.Subscribe(Self, typeof(DeadLetter));
    }

    private void OnStopped(StoppedByJournal stopped)
    {
        var path = stopped.Actor.Path;
        var failures = _stopped.TryGetValue(path, out var before) ? before.Times + 1 : 0;
        _stopped[path] = (stopped.Reply, failures);
        if (FindRegion(path) is { } region)
        {
            Timers.StartSingleTimer(path, new RestartEntity(region, path), ExponentialBackoff.GetDelay(InitialBackoff, failures, MaxBackoff));
        }
        else
        {
            Timers.StartSingleTimer(path, new Forget(path), BackoffResetTimeout);
        }
    }

    // Entity paths are /user/PRIMITIVE/entities-REGION/ENTITY, or /system/sharding/REGION/SHARD/ENTITY in a cluster.
    private static ICanTell? FindRegion(ActorPath path) =>
        path.Elements switch
        {
            ["user", _, var region, _] when region.StartsWith(EntityRegion.NamePrefix, StringComparison.Ordinal) => Context.ActorSelection(path.Parent),
            ["system", "sharding", var region, _, _] => ClusterSharding.Get(Context.System).ShardRegion(Uri.UnescapeDataString(region)),
            _ => null,
        };

    /// <summary>
    /// Replies to a message that could not be delivered because its recipient stopped after a journal failure. The message may have been in the recipient's
    /// mailbox at the time. It may also have arrived later, before the parent actor noticed that the recipient had stopped.
    /// </summary>
    private void ReplyToDeadLetter(DeadLetter letter)
    {
        if (
            _stopped.Count == 0
            || letter.Message is StopEntity
            || letter.Message.GetType().Namespace?.StartsWith(nameof(Hyperspace), StringComparison.Ordinal) != true
            || letter.Sender.IsNobody()
            || letter.Sender.Equals(letter.Recipient)
            || letter.Sender.Equals(Context.System.DeadLetters)
        )
        {
            return;
        }

        for (var path = letter.Recipient.Path; path.Depth > 0; path = path.Parent)
        {
            if (_stopped.TryGetValue(path, out var stopped))
            {
                letter.Sender.Tell(stopped.Answer, ActorRefs.NoSender);
                return;
            }
        }
    }

    private sealed record RestartEntity(ICanTell Region, ActorPath Entity);

    private sealed record Forget(ActorPath Actor);
}
