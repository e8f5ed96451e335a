using System.Threading.Channels;
using Google.Protobuf;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.PubSub;

namespace Hyperspace.Actors.Recursive.Routing;

/// <summary>A task offer that passed verification.</summary>
/// <param name="Caller">The peer that offered the task.</param>
/// <param name="OfferId">The id that bids use to refer to the offer.</param>
/// <param name="TaskType">The type of the offered task.</param>
/// <param name="Budget">The maximum price that the caller pays.</param>
/// <param name="WorkerCount">The number of workers that the caller knows of.</param>
internal sealed record VerifiedOffer(PeerId Caller, string OfferId, string TaskType, Amount Budget, int WorkerCount);

/// <summary>
/// Signs and validates task offers, which ask workers to bid for a task. Also computes the probability with which an available worker should bid.
/// </summary>
internal static class TaskOffers
{
    /// <summary>
    /// The target number of bids per task offer, regardless of how many workers exist. A sample of this size is likely to include a worker that is almost as
    /// good as the best one.
    /// </summary>
    public const int TargetBids = 16;

    private const int MaxBytes = 1024;
    private const int MaxIdLength = 64;

    // The offer travels a few hops, and a bidder may have to connect first.
    private const int BidRoundTrips = 5;
    private static readonly TimeSpan MinBidTimeout = TimeSpan.FromMilliseconds(400);
    private static readonly TimeSpan MinLateBidTimeout = TimeSpan.FromMilliseconds(25);
    private static readonly TimeSpan Lifetime = TimeSpan.FromMinutes(1);

    /// <summary>Validates and parses the task offers that arrive on gossip topics with the prefix <see cref="Topics.TasksPrefix"/>.</summary>
    public static RecordTopic<VerifiedOffer> Topic { get; } = new(Read);

    /// <summary>Wraps an offer in a signed envelope.</summary>
    public static SignedEnvelope Seal(PeerIdentity identity, TaskOffer offer, HybridTime time) =>
        SignedEnvelope.Seal(identity.Keys, EnvelopeTypes.TaskOffer, offer.ToByteArray(), time, Lifetime);

    /// <summary>
    /// Returns the probability with which an available worker should bid on a task offer. It is chosen so that the offer receives about
    /// <see cref="TargetBids"/> bids.
    /// </summary>
    /// <param name="workerCount">The number of workers.</param>
    public static double GetBidProbability(int workerCount) => Math.Min(1, TargetBids / (double)Math.Max(1, workerCount));

    /// <summary>Waits for the bids on an offer. The wait ends one round trip after the first bid, or as soon as there are enough bids.</summary>
    public static async Task<IReadOnlyList<T>> CollectBidsAsync<T>(ChannelReader<T> bids, TimeSpan roundTrip, TimeProvider time)
    {
        List<T> received = [];
        using var timeout = new TimedCancellation(Max(roundTrip * BidRoundTrips, MinBidTimeout), time);
        try
        {
            received.Add(await bids.ReadAsync(timeout.Token).ConfigureAwait(false));
            timeout.Restart(Max(roundTrip, MinLateBidTimeout));
            while (received.Count < TargetBids)
            {
                received.Add(await bids.ReadAsync(timeout.Token).ConfigureAwait(false));
            }
        }
        catch (OperationCanceledException)
        {
            // Bids that arrive after the timeout are ignored.
        }

        return received;
    }

    private static TimeSpan Max(TimeSpan first, TimeSpan second) => first > second ? first : second;

    private static bool IsValid(TaskOffer message, string topic) =>
        topic == Topics.Tasks(message.TaskType)
        && TaskTypes.IsTaskType(message.TaskType)
        && message.OfferId.Length is > 0 and <= MaxIdLength
        && message.BudgetMicro <= Amount.MaxMicroUnits;

    private static Validation Read(string topic, ReadOnlyMemory<byte> data, DateTimeOffset now, out VerifiedOffer? offer)
    {
        offer = null;
        if (data.Length > MaxBytes || SignedEnvelope.Open(data, now, out _) is not { } envelope || envelope.Type != EnvelopeTypes.TaskOffer)
        {
            return Validation.Reject;
        }
        var message = envelope.TryParse(TaskOffer.Parser);
        if (message is null || !IsValid(message, topic) || !Currency.TryParse(message.Currency, out var currency))
        {
            return Validation.Reject;
        }

        var workerCount = (int)Math.Min(message.Able, int.MaxValue);
        offer = new VerifiedOffer(envelope.Author, message.OfferId, message.TaskType, new Amount(message.BudgetMicro, currency.Value), workerCount);
        return Validation.Accept;
    }
}
