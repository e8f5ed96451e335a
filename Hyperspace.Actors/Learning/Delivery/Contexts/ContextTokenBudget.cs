using Hyperspace.Contracts.SelfImproving;

namespace Hyperspace.Actors.Learning.Delivery.Contexts;

/// <summary>The playbook lessons and example runs that fit within an agent's token budget.</summary>
/// <param name="Bullets">The highest-ranked bullets that fit.</param>
/// <param name="Exemplars">The highest-ranked exemplars that fit into the remaining budget.</param>
/// <param name="Tokens">The total token count of the bullets and exemplars.</param>
internal sealed record FittedContext(IReadOnlyList<BulletView> Bullets, IReadOnlyList<TrajectoryView> Exemplars, int Tokens);

/// <summary>
/// Selects the playbook lessons and example runs that fit within a token budget. Lessons are selected first. Items are taken in rank order, and items that do
/// not fit are skipped.
/// </summary>
internal static class ContextTokenBudget
{
    /// <summary>The maximum number of example runs to give to an agent that has not set a token budget.</summary>
    public const int DefaultExemplarCount = 3;

    /// <summary>The maximum number of example runs to give to an agent that has set a token budget.</summary>
    public const int MaxExemplars = 8;

    // An upper bound on token length, used to skip text that cannot fit without tokenizing it.
    private const int MaxCharactersPerToken = 128;

    // Only this many top candidates are considered, so a low-ranked item is not selected just because it is short.
    private const int MaxCandidates = 64;

    /// <summary>Selects the playbook lessons and example runs to give to an agent.</summary>
    /// <param name="bullets">The candidate bullets, best first. Bullets that have only untrusted authors are used only if there are no other bullets.</param>
    /// <param name="exemplars">The candidate exemplars, best first.</param>
    /// <param name="maxBullets">The maximum number of bullets.</param>
    /// <param name="budget">The maximum number of tokens, or null for no limit.</param>
    /// <param name="countTokens">A function that counts the tokens in a string.</param>
    public static FittedContext Fit(
        IReadOnlyList<BulletView> bullets,
        IEnumerable<TrajectoryView> exemplars,
        int maxBullets,
        int? budget,
        Func<string, int> countTokens
    )
    {
        var totalTokens = budget ?? int.MaxValue;
        var remainingTokens = totalTokens;
        var trusted = bullets.Where(bullet => bullet.Authors > 0).ToList();
        var eligible = trusted.Count > 0 ? trusted : bullets;
        var chosen = Take(eligible.Take(Math.Max(maxBullets, MaxCandidates)), maxBullets, ToPromptText);
        var maxExamples = budget is null ? DefaultExemplarCount : MaxExemplars;
        var examples = Take(exemplars.Take(MaxCandidates), maxExamples, ToPromptText);
        return new FittedContext(chosen, examples, totalTokens - remainingTokens);

        IReadOnlyList<T> Take<T>(IEnumerable<T> candidates, int maxCount, Func<T, string> format)
        {
            var taken = new List<T>();
            foreach (var candidate in candidates)
            {
                if (taken.Count == maxCount || remainingTokens <= 0)
                {
                    break;
                }

                var text = format(candidate);
                if (text.Length > (long)remainingTokens * MaxCharactersPerToken)
                {
                    continue;
                }

                var tokens = countTokens(text);
                if (tokens <= remainingTokens)
                {
                    taken.Add(candidate);
                    remainingTokens -= tokens;
                }
            }

            return taken;
        }
    }

    /// <summary>Formats a bullet as a line of a prompt.</summary>
    public static string ToPromptText(BulletView bullet) => $"- {bullet.Text}\n";

    /// <summary>Formats a run as prompt text: the input, each step with its result, and the output.</summary>
    public static string ToPromptText(TrajectoryView run)
    {
        var steps = run.Steps.Select(step => $"{step.Thought}\n{step.Name} {step.Input}\n{step.Output}{step.Error}\n");
        return $"{run.Input}\n{string.Concat(steps)}{run.Output}\n";
    }
}
