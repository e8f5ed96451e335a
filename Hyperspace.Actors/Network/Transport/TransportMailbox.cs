using System.Collections.Concurrent;
using Akka.Actor;
using Akka.Configuration;
using Akka.Dispatch;
using Akka.Dispatch.MessageQueues;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Transport;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>
/// The bounded mailbox of a <see cref="TransportActor"/>. When it is full, it refuses publications and queries, and accepts all other messages. Akka's bounded
/// mailbox would leave a caller waiting for its timeout, and could drop a subscription or a health probe.
/// </summary>
internal sealed class TransportMailbox(Settings settings, Config config) : MailboxType(settings, config), IProducesMessageQueue<TransportMailbox.Requests>
{
    /// <summary>The mailbox's path in the configuration.</summary>
    public const string Id = "hyperspace-transport-mailbox";

    /// <summary>The configuration.</summary>
    public static readonly string Hocon = $"{Id}.mailbox-type = \"{typeof(TransportMailbox).FullName}, {typeof(TransportMailbox).Assembly.GetName().Name}\"";

    /// <summary>The reply to a request for which there is no room.</summary>
    public static readonly Refusal Full = new(ErrorCodes.RateLimited, "Too many network requests are waiting. Nothing was sent. Try again shortly.");

    public override IMessageQueue Create(IActorRef owner, ActorSystem system) => new Requests();

    /// <summary>Tells the actor that its mailbox has refused requests.</summary>
    internal sealed record Overflowed;

    /// <summary>The queue. This type is thread-safe.</summary>
    internal sealed class Requests : IMessageQueue
    {
        private readonly ConcurrentQueue<Envelope> _queue = new();
        private int _isOverflowQueued;

        public bool HasMessages => !_queue.IsEmpty;

        public int Count => _queue.Count;

        public void Enqueue(IActorRef receiver, Envelope envelope)
        {
            if (envelope.Message is not (GossipCommands.Publish or IDhtRequest) || _queue.Count < TransportLimits.MaxQueuedMessages)
            {
                _queue.Enqueue(envelope);
                return;
            }

            envelope.Sender.Tell(Full, receiver);
            if (Interlocked.Exchange(ref _isOverflowQueued, 1) == 0)
            {
                _queue.Enqueue(new(new Overflowed(), receiver));
            }
        }

        public bool TryDequeue(out Envelope envelope)
        {
            var isFound = _queue.TryDequeue(out envelope);
            if (envelope.Message is Overflowed)
            {
                Volatile.Write(ref _isOverflowQueued, 0);
            }

            return isFound;
        }

        public void CleanUp(IActorRef owner, IMessageQueue deadletters)
        {
            while (TryDequeue(out var envelope))
            {
                deadletters.Enqueue(owner, envelope);
            }
        }
    }
}
