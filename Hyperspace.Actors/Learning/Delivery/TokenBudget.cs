namespace Hyperspace.Actors.Learning.Delivery;

/// <summary>The tokens that a prompt has left. This type is not thread-safe.</summary>
internal sealed class TokenBudget(int? tokens)
{
    // A long item must not keep shorter ones out, and a full budget must not cause a scan of all items.
    private const int MaxSkipped = 4;

    /// <summary>The tokens of the items taken so far.</summary>
    public int Spent { get; private set; }

    /// <summary>Returns the first items that fit.</summary>
    public List<T> Take<T>(IEnumerable<T> bestFirst, Func<T, int> countTokens, int? maxCount = null)
    {
        var taken = new List<T>();
        foreach (var item in bestFirst.TakeWhile((_, seen) => taken.Count != maxCount && seen - taken.Count < MaxSkipped))
        {
            var size = countTokens(item);
            if (tokens is null || size <= tokens - Spent)
            {
                taken.Add(item);
                Spent += size;
            }
        }

        return taken;
    }
}
