using Hyperspace.Actors.Runtime.Search;

namespace Hyperspace.Actors.Learning.Examples;

/// <summary>The rules of Agent0 (arXiv:2511.16043), which the curriculum and <c>hyperspace practice</c> share. Success rates range from 0 to 1.</summary>
public static class PracticeRules
{
    private const double MinSuccessRate = 0.3;
    private const double MaxSuccessRate = 0.8;
    private const double MinSharedWords = 0.8;

    /// <summary>Returns whether a task is neither too hard nor too easy to learn from.</summary>
    public static bool IsOnFrontier(double successRate) => Math.Round(successRate, 9) is >= MinSuccessRate and <= MaxSuccessRate;

    /// <summary>Returns the reward for proposing a task, from 0 to 1. It peaks at a success rate of one half, and falls with each similar task.</summary>
    public static double GetTaskReward(double successRate, int similarTasks = 0) =>
        Math.Max(0, 1 - (2 * Math.Abs(successRate - 0.5)) - (similarTasks / (similarTasks + 1.0)));

    /// <summary>Returns a reward's distance from its group's mean, in standard deviations, or 0 if all rewards are equal.</summary>
    public static double GetAdvantage(double reward, IReadOnlyCollection<double> group)
    {
        var mean = group.Average();
        return Math.Sqrt(group.Average(other => Math.Pow(other - mean, 2))) is > 1e-9 and var deviation ? (reward - mean) / deviation : 0;
    }

    /// <summary>Returns the factor, from 0.6 to 1, by which ADPO reduces the advantages of a task that is rarely solved.</summary>
    public static double GetAdpoScale(double successRate) => 0.6 + (0.4 * Math.Clamp((successRate - MinSuccessRate) / (MaxSuccessRate - MinSuccessRate), 0, 1));

    /// <summary>Groups the tasks that share most of their words, in order. Words with a digit, such as build numbers and hashes, are ignored.</summary>
    public static IReadOnlyList<IReadOnlyList<T>> GroupSimilar<T>(IEnumerable<T> tasks, Func<T, string> getText)
    {
        var groups = new List<(HashSet<uint> Words, List<T> Tasks)>();
        foreach (var task in tasks)
        {
            var words = SearchTokenizer
                .Tokenize(getText(task))
                .Where(token => !token.IsPart && !token.Word.Any(char.IsDigit))
                .Select(token => token.Term)
                .Distinct()
                .Take(SearchTokenizer.MaxTerms)
                .ToHashSet();
            var similar = groups.Find(group => words.Count(group.Words.Contains) >= MinSharedWords * Math.Max(words.Count, group.Words.Count)).Tasks;
            if (similar is null)
            {
                groups.Add((words, similar = []));
            }

            similar.Add(task);
        }

        return groups.ConvertAll(group => group.Tasks);
    }
}
