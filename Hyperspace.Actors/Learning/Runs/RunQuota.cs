namespace Hyperspace.Actors.Learning.Runs;

/// <summary>The size of a task type's stored runs.</summary>
internal sealed record TaskTypeSize(string TaskType, long Bytes, long Runs);

/// <summary>A number of runs to delete from among a task type's oldest <paramref name="Candidates"/>.</summary>
internal sealed record Excess(string TaskType, long Runs, long Candidates);

/// <summary>Shares the store's size among task types, so that one tenant's flood deletes no run of a smaller tenant.</summary>
internal static class RunQuota
{
    // A store that is full of rated runs must still keep new ones until they can be rated.
    private const double ProtectedShare = 0.1;

    // New runs arrive during the deletion, which must still end.
    private const double TargetShare = 0.98;

    /// <summary>Returns the runs that the largest task types lose. They end with equal sizes.</summary>
    /// <param name="sizes">The sizes of all task types.</param>
    /// <param name="usedBytes">Their disk space, or null if that is their sum.</param>
    /// <param name="maxBytes">The limit of the disk space.</param>
    public static IEnumerable<Excess> FindExcess(IReadOnlyList<TaskTypeSize> sizes, long? usedBytes, long maxBytes)
    {
        var total = sizes.Sum(size => size.Bytes);
        var used = usedBytes ?? total;
        if (used <= maxBytes)
        {
            yield break;
        }

        var left = TargetShare * maxBytes * total / used;
        foreach (var (index, size) in sizes.OrderBy(size => size.Bytes).Index())
        {
            var kept = Math.Min(size.Bytes, left / (sizes.Count - index));
            left -= kept;
            if (kept < size.Bytes)
            {
                var keptRuns = (long)(size.Runs * kept / size.Bytes);
                yield return new(size.TaskType, size.Runs - keptRuns, size.Runs - (long)(keptRuns * ProtectedShare));
            }
        }
    }
}
