using FsCheck;
using FsCheck.Xunit;
using Hyperspace.Actors.Network.Reputation;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts.Wire;
using Hyperspace.Tests.Identity;

namespace Hyperspace.Tests.Reputation;

/// <summary>Tests how other peers interpret a payer's ratings. An explicit rating from the payer's agent overrides the automatic rating of each call.</summary>
public sealed class RatingScopeTests
{
    private static readonly DateTimeOffset Start = DateTimeOffset.FromUnixTimeMilliseconds(1_800_000_000_000);
    private static readonly PeerIdentity Payer = GoldenKeys.CreateIdentity(1);
    private static readonly PeerIdentity Payee = GoldenKeys.CreateIdentity(2);

    // A call in a session, or an explicit rating of the session, of one of its calls, or of the peer.
    private readonly record struct Statement(RatingScope Scope, string Session, string Request, double Value);

    [Property(MaxTest = 60)]
    public bool Latest_explicit_rating_overrides_the_automatic_rating_in_any_delivery_order(byte[] steps, int seed)
    {
        var statements = CreateStatements(steps);
        var received = statements
            .Select(
                (s, at) =>
                    Ratings.Read(
                        Ratings
                            .Seal(Payer, RatingsTests.ReceiptOf(Payee, Payer, s.Request, Start) with { SessionId = s.Session }, s.Value, Time(at), s.Scope)
                            .Bytes,
                        Start,
                        out _
                    )!
            )
            .ToArray();
        var expected = statements
            .Select((s, at) => (Statement: s, At: at))
            .GroupBy(s => s.Statement.Request)
            .Select(call => ValueOf(call.First().Statement, call.First().At, statements))
            .ToArray();

        VerifiedRating[] twice = [.. received, .. received];
        new System.Random(seed).Shuffle(twice);
        var book = twice.Aggregate(RatingBook.Empty, (b, h) => b.With(h.Rater, RoundTripThroughJournal(h).Entry, "me", _ => true));
        var tally = book.GetVotes(Start).SingleOrDefault().Tally;
        var strength = expected.Length == 0 ? 0 : 1.0 / expected.Length;
        return Near(tally.For, expected.Sum(v => Math.Max(0, v)) * strength) && Near(tally.Against, expected.Sum(v => Math.Max(0, -v)) * strength);
    }

    private static List<Statement> CreateStatements(byte[] steps)
    {
        var statements = new List<Statement>();
        foreach (var step in steps.Take(14))
        {
            var (session, value) = ($"s{step % 3}", ((step / 16 % 5) - 2) / 2.0);
            var last = statements.LastOrDefault(s => s.Session == session).Request;
            statements.Add(
                (step / 3 % 5) switch
                {
                    0 when last is not null => new Statement(RatingScope.OfSession, session, last, value),
                    1 when last is not null => new Statement(RatingScope.OfCall, session, last, value),
                    2 when last is not null => new Statement(RatingScope.OfPeer, session, last, value),
                    _ => new Statement(RatingScope.Automatic, session, $"r{statements.Count}", step > 200 ? -1 : 1),
                }
            );
        }

        return statements;
    }

    private static double ValueOf(Statement call, int at, List<Statement> statements) =>
        statements
            .Where(
                (rating, when) =>
                    rating.Scope switch
                    {
                        RatingScope.OfCall => rating.Request == call.Request,
                        RatingScope.OfSession => rating.Session == call.Session,
                        RatingScope.OfPeer => when > at,
                        _ => false,
                    }
            )
            .Select(rating => (double?)rating.Value)
            .LastOrDefault()
        ?? call.Value;

    private static RatingAccepted RoundTripThroughJournal(VerifiedRating received)
    {
        var taken = new RatingAccepted(received.Ratee, received.Rater, received.Entry, Start);
        return (RatingAccepted)ReputationJournal.Format.FromBytes("reputation-rating:1", ReputationJournal.Format.ToBytes(taken));
    }

    private static bool Near(double left, double right) => Math.Abs(left - right) < 0.001;

    private static HybridTime Time(int counter) => new((ulong)Start.ToUnixTimeMilliseconds(), (uint)counter);
}
