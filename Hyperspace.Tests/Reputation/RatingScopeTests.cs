using FsCheck;
using FsCheck.Xunit;
using Hyperspace.Actors.Identity;
using Hyperspace.Actors.Reputation;
using Hyperspace.Contracts.Wire;

namespace Hyperspace.Tests.Reputation;

/// <summary>Tests how other peers interpret a payer's ratings. An explicit rating from the payer's agent overrides the automatic rating of each call.</summary>
public sealed class RatingScopeTests
{
    private static readonly DateTimeOffset Start = DateTimeOffset.FromUnixTimeMilliseconds(1_800_000_000_000);
    private static readonly PeerIdentity Payer = RatingsTests.Who(1);
    private static readonly PeerIdentity Payee = RatingsTests.Who(2);

    // // A call in a session, or an explicit rating of the session, of one of its calls, or of the peer.
    private readonly record struct Statement(RatingScope Scope, string Session, string Request, double Value);

    [Property(MaxTest = 60)]
    public bool Latest_explicit_rating_overrides_the_automatic_rating_in_any_delivery_order(byte[] steps, int seed)
    {
        var said = Conversation(steps);
        var heard = said.Select(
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
        var expected = said.Select((s, at) => (Statement: s, At: at))
            .GroupBy(s => s.Statement.Request)
            .Select(call => ValueOf(call.First().Statement, call.First().At, said))
            .ToArray();

        VerifiedRating[] twice = [.. heard, .. heard];
        new System.Random(seed).Shuffle(twice);
        var book = twice.Aggregate(RatingBook.Empty, (b, h) => b.With(h.Rater, Journalled(h).Entry, "me", _ => true));
        var tally = book.GetWeightedTally(_ => 1, Start);
        var strength = expected.Length == 0 ? 0 : Math.Min(1, expected.Length * 0.25) / expected.Length;
        return Near(tally.For, expected.Sum(v => Math.Max(0, v)) * strength) && Near(tally.Against, expected.Sum(v => Math.Max(0, -v)) * strength);
    }

    private static List<Statement> Conversation(byte[] steps)
    {
        var said = new List<Statement>();
        foreach (var step in steps.Take(14))
        {
            var (session, value) = ($"s{step % 3}", ((step / 16 % 5) - 2) / 2.0);
            var last = said.LastOrDefault(s => s.Session == session).Request;
            said.Add(
                (step / 3 % 5) switch
                {
                    0 when last is not null => new Statement(RatingScope.OfSession, session, last, value),
                    1 when last is not null => new Statement(RatingScope.OfCall, session, last, value),
                    2 when last is not null => new Statement(RatingScope.OfPeer, session, last, value),
                    _ => new Statement(RatingScope.Automatic, session, $"r{said.Count}", step > 200 ? -1 : 1),
                }
            );
        }

        return said;
    }

    private static double ValueOf(Statement call, int at, List<Statement> said) =>
        said.Where(
                (word, when) =>
                    word.Scope switch
                    {
                        RatingScope.OfCall => word.Request == call.Request,
                        RatingScope.OfSession => word.Session == call.Session,
                        RatingScope.OfPeer => when > at,
                        _ => false,
                    }
            )
            .Select(word => (double?)word.Value)
            .LastOrDefault()
        ?? call.Value;

    private static RatingAccepted Journalled(VerifiedRating heard)
    {
        var taken = new RatingAccepted(heard.Ratee, heard.Rater, heard.Entry, Start);
        return (RatingAccepted)ReputationJournal.Format.FromBytes("reputation-rating:1", ReputationJournal.Format.ToBytes(taken));
    }

    private static bool Near(double left, double right) => Math.Abs(left - right) < 0.001;

    private static HybridTime Time(int counter) => new((ulong)Start.ToUnixTimeMilliseconds(), (uint)counter);
}
