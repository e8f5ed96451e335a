namespace Hyperspace.Contracts;

/// <summary>Validates user-supplied names against a set of known names and suggests corrections, so that a misspelled name is never silently ignored.</summary>
public static class NameSuggestions
{
    private const int MaxNameLength = 64;

    /// <summary>Returns an error message for the first unknown name, or null if all names are known.</summary>
    /// <param name="given">The names to validate.</param>
    /// <param name="known">The valid names.</param>
    /// <param name="kind">The noun to use in the message, such as "parameter".</param>
    /// <param name="path">The prefix to show before each name, such as "budget.". Empty for top-level names.</param>
    public static string? Validate(IEnumerable<string> given, IReadOnlyCollection<string> known, string kind, string path = "") =>
        given.FirstOrDefault(name => !known.Contains(name)) is { } unknown ? FormatUnknownName(unknown, known, kind, path) : null;

    /// <summary>Returns the known name that is most similar to <paramref name="name"/>, or null if no name is similar enough.</summary>
    public static string? FindClosest(string name, IEnumerable<string> known)
    {
        if (name.Length > MaxNameLength)
        {
            return null;
        }

        var given = Normalize(name);
        return known
            .Select(candidate => (Name: candidate, Plain: Normalize(candidate)))
            .Select(c =>
                (c.Name, Distance: GetEditDistance(given, c.Plain), Most: Math.Max(given.Length, c.Plain.Length), IsPart: IsSubstringMatch(given, c.Plain))
            )
            .Where(c => c.IsPart || c.Distance <= c.Most / 2)
            .OrderBy(c => c.Distance)
            .Select(c => c.Name)
            .FirstOrDefault();
    }

    private static string FormatUnknownName(string name, IReadOnlyCollection<string> known, string kind, string path)
    {
        var displayName = name.Length <= MaxNameLength ? name : name[..MaxNameLength] + "…";
        var hint = FindClosest(name, known) switch
        {
            { } nearest => $"Did you mean '{path}{nearest}'?",
            null when known.Count == 0 => "None are accepted.",
            null => $"Expected one of: {string.Join(", ", known)}.",
        };
        return $"Unknown {kind} '{path}{displayName}'. {hint}";
    }

    // Ignore differences in naming convention, so that max_price matches maxPrice.
    private static string Normalize(string name) => new([.. name.Where(char.IsLetterOrDigit).Select(char.ToLowerInvariant)]);

    private static bool IsSubstringMatch(string one, string other) =>
        Math.Min(one.Length, other.Length) > 1 && (one.Contains(other, StringComparison.Ordinal) || other.Contains(one, StringComparison.Ordinal));

    /// <summary>
    /// Returns the optimal string alignment distance: the number of insertions, deletions, substitutions and adjacent transpositions that turn one string into
    /// the other.
    /// </summary>
    private static int GetEditDistance(string a, string b)
    {
        var costs = new int[a.Length + 1, b.Length + 1];
        for (var i = 0; i <= a.Length; i++)
        {
            for (var j = 0; j <= b.Length; j++)
            {
                if (i == 0 || j == 0)
                {
                    costs[i, j] = i + j;
                    continue;
                }

                var replaced = costs[i - 1, j - 1] + (a[i - 1] == b[j - 1] ? 0 : 1);
                costs[i, j] = Math.Min(replaced, 1 + Math.Min(costs[i - 1, j], costs[i, j - 1]));
                if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1])
                {
                    costs[i, j] = Math.Min(costs[i, j], costs[i - 2, j - 2] + 1);
                }
            }
        }

        return costs[a.Length, b.Length];
    }
}
