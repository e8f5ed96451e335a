using System.Runtime.InteropServices;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Persistence.Sqlite;
using Hyperspace.Actors.Reputation;

namespace Hyperspace.Actors.Matrix.Model;

/// <summary>
/// Limits the disk space of all strangers' sums and envelopes together. The stranger that uses the most space relative to its weight loses its sums first. This
/// type is not thread-safe.
/// </summary>
internal sealed class StrangerSumsQuota
{
    /// <summary>The part of <see cref="StrangerLimits.MaxMatrixBytes"/> for sums and envelopes, in bytes.</summary>
    public const long MaxBytes = StrangerLimits.MaxMatrixBytes * 28 / 100;

    // An author with zero weight still gets a small share.
    private const double MinWeight = 1.0 / 16;

    // The author's ID in an envelope's row and in its index entry.
    private const int EnvelopeOverhead = 200;

    private readonly MatrixModel _model;
    private readonly MatrixProofs _proofs;
    private readonly ITrust _trust;
    private readonly IPeerDirectory _directory;
    private readonly Dictionary<string, long> _rowBytes = new(StringComparer.Ordinal);

    /// <summary>Creates a quota that tracks a model.</summary>
    public StrangerSumsQuota(MatrixModel model, MatrixProofs proofs, ITrust trust, IPeerDirectory directory)
    {
        (_model, _proofs, _trust, _directory) = (model, proofs, trust, directory);
        foreach (var author in model.PublicAuthors)
        {
            _rowBytes[author] = model.GetSums(author).Sum(sums => EstimateBytes(author, sums.Key, sums.Value));
        }

        model.Changed += OnChanged;
    }

    /// <summary>Evicts strangers' sums until they fit the quota.</summary>
    public void Shrink()
    {
        var strangers = _rowBytes.Keys.Where(author => !_directory.IsTrusted(author)).ToList();
        var total = strangers.Sum(GetBytes);
        while (total > MaxBytes)
        {
            var heaviest = strangers.MaxBy(author => GetBytes(author) / (_trust.GetWeight(author) + MinWeight))!;
            var (others, target) = (total - GetBytes(heaviest), GetBytes(heaviest) * 7 / 8);
            do
            {
                _model.EvictLast(heaviest);
                total = others + GetBytes(heaviest);
            } while (total > MaxBytes && GetBytes(heaviest) > target);
        }
    }

    // A row in the sums table and a row in the proofs table. A term has a hash and two variable-length counts.
    private static long EstimateBytes(string author, string capability, OutcomeSums sums)
    {
        var key = author.Length + System.Text.Encoding.UTF8.GetByteCount(capability) + 16;
        var terms = sums.Terms.Length * (sums.Outcomes < 128 ? 6 : 14);
        return sums.Outcomes == 0 ? 0 : SqliteFile.EstimateRowBytes((2 * key) - author.Length + terms) + SqliteFile.EstimateRowBytes(key);
    }

    private long GetBytes(string author) =>
        _rowBytes.TryGetValue(author, out var rows) ? rows + (_proofs.GetBytes(author) * 3 / 2) + (_proofs.GetKeys(author).Count * EnvelopeOverhead) : 0;

    private void OnChanged(SumsChange change)
    {
        var (author, capability, before, after) = change;
        if (OutcomeSource.IsPublic(author) && !_model.IsSelf(author))
        {
            ref var bytes = ref CollectionsMarshal.GetValueRefOrAddDefault(_rowBytes, author, out _);
            bytes += EstimateBytes(author, capability, after) - EstimateBytes(author, capability, before);
            if (bytes == 0)
            {
                _rowBytes.Remove(author);
            }
        }
    }
}
