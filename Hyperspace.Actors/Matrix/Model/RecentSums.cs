namespace Hyperspace.Actors.Matrix.Model;

/// <summary>
/// Retains earlier snapshots (checkpoints) of each author's outcome counts. Subtracting a checkpoint from the current counts gives the author's recent
/// outcomes. The largest checkpoints are dropped when they use too much memory. Checkpoints are not persisted. This type is not thread-safe.
/// </summary>
/// <param name="maxSize">The maximum total size of the checkpoints, in the units of <see cref="OutcomeSums.Size"/>.</param>
internal sealed class RecentSums(long maxSize = RecentSums.MaxSize)
{
    /// <summary>
    /// How many new outcomes an author must report before another snapshot of its success and failure counts is taken. The outcomes reported since the
    /// second-to-last snapshot are considered recent.
    /// </summary>
    public const ulong Window = 64;

    // Checkpoints are held in memory in addition to the current sums.
    private const long MaxSize = 4_000_000;

    private static readonly Checkpoint EmptyCheckpoint = new(0, new Dictionary<string, OutcomeSums>(), 0);
    private readonly Dictionary<string, (Checkpoint Earlier, Checkpoint Later)> _authors = new(StringComparer.Ordinal);

    private sealed record Checkpoint(ulong Outcomes, IReadOnlyDictionary<string, OutcomeSums> Sums, long Size);

    /// <summary>The total size of the checkpoints.</summary>
    public long Size { get; private set; }

    /// <summary>
    /// Takes a new snapshot of an author's success and failure counts whenever that author has reported enough new outcomes. Also drops the snapshots of
    /// removed authors.
    /// </summary>
    public void Update(MatrixModel model)
    {
        foreach (var removed in _authors.Keys.Where(a => model.GetOutcomeCount(a) == 0).ToList())
        {
            Size -= GetSize(removed);
            _authors.Remove(removed);
        }

        foreach (var author in model.PublicAuthors)
        {
            var outcomes = model.GetOutcomeCount(author);
            if (!_authors.TryGetValue(author, out var past))
            {
                // Initially all outcomes are recent, because there is no checkpoint to compare with.
                _authors[author] = (EmptyCheckpoint, EmptyCheckpoint);
            }
            else if (outcomes >= past.Later.Outcomes + Window)
            {
                var now = new Checkpoint(outcomes, new Dictionary<string, OutcomeSums>(model.GetSums(author), StringComparer.Ordinal), model.GetSize(author));
                Size += now.Size - past.Earlier.Size;
                _authors[author] = (past.Later, now);
            }
        }

        while (Size > maxSize)
        {
            // Keep the outcome count, so that the author's sums are not copied again until another window has passed.
            var heaviest = _authors.Keys.MaxBy(GetSize)!;
            Size -= GetSize(heaviest);
            _authors[heaviest] = (EmptyCheckpoint, EmptyCheckpoint with { Outcomes = _authors[heaviest].Later.Outcomes });
        }
    }

    /// <summary>
    /// Returns an earlier snapshot of an author's success and failure counts for a capability, which excludes the recent outcomes. Returns empty counts if
    /// there is no snapshot.
    /// </summary>
    public OutcomeSums GetBaseline(string author, string capability) =>
        _authors.TryGetValue(author, out var past) ? past.Earlier.Sums.GetValueOrDefault(capability, OutcomeSums.Empty) : OutcomeSums.Empty;

    private long GetSize(string author) => _authors.TryGetValue(author, out var past) ? past.Earlier.Size + past.Later.Size : 0;
}
