using Hyperspace.Contracts.Reputation;

namespace Hyperspace.Actors.Network.Reputation;

/// <summary>A peer's published statement that an action succeeded or failed. This peer's own observations use the same type.</summary>
/// <param name="Author">The id of the peer that observed the outcome.</param>
/// <param name="Subject">A key that identifies the action by its goal, tool and parameters.</param>
/// <param name="IsSuccess">Whether the action succeeded.</param>
internal readonly record struct Claim(string Author, string Subject, bool IsSuccess);

/// <summary>Measures how well the successes and failures that other peers published match what this peer observed itself.</summary>
internal static class AuthorAgreement
{
    /// <summary>
    /// Counts how often each author's claims of success or failure match this peer's own observations. If an author made several claims about the same action,
    /// only the majority result counts. An action is ignored if successes and failures are tied, either for the author or for this peer. When reporting the
    /// counts, label them with the source name from <see cref="ReplaySources.TaskType"/>.
    /// </summary>
    /// <param name="self">This peer's id. This peer's claims are the reference for the comparison.</param>
    /// <param name="claims">The claims of all authors, including this peer.</param>
    /// <returns>One entry for each author that shares a subject with this peer, sorted by author.</returns>
    public static IReadOnlyList<Replay> Compute(string self, IEnumerable<Claim> claims)
    {
        var balances = claims
            .GroupBy(c => (c.Author, c.Subject))
            .Select(g => (g.Key.Author, g.Key.Subject, Sign: Math.Sign(g.Sum(c => c.IsSuccess ? 1 : -1))))
            .Where(b => b.Sign != 0)
            .ToList();
        var localSigns = balances.Where(b => b.Author == self).ToDictionary(b => b.Subject, b => b.Sign, StringComparer.Ordinal);
        return
        [
            .. balances
                .Where(b => b.Author != self && localSigns.ContainsKey(b.Subject))
                .GroupBy(b => b.Author, StringComparer.Ordinal)
                .OrderBy(g => g.Key, StringComparer.Ordinal)
                .Select(g => new Replay(g.Key, g.Count(b => localSigns[b.Subject] == b.Sign), g.Count(b => localSigns[b.Subject] != b.Sign))),
        ];
    }
}
