using System.Text.Json.Nodes;
using Hyperspace.Host.Cli.Tables;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Batch;

/// <summary>A row of the input, and its attempts.</summary>
internal sealed class BatchRow
{
    private readonly TableFile _input;
    private readonly BatchJournal _journal;
    private readonly int _index;

    private BatchRow(TableFile input, int index, string key, BatchJournal journal)
    {
        _input = input;
        _index = index;
        _journal = journal;
        Key = key;
    }

    /// <summary>A hash of the cells that were first sent, and the row's number among equal rows. It does not depend on the row's position.</summary>
    public string Key { get; }

    /// <summary>Whether a person has deleted the row from the results.</summary>
    public bool IsDeleted { get; set; }

    /// <summary>A copy of the row's cells.</summary>
    public JsonObject Cells => _input.Rows[_index].Cells;

    /// <summary>The attempts, oldest first.</summary>
    public List<Attempt> Attempts => _journal.ListAttempts(Key);

    /// <summary>The attempt that the results show, or null if there is none. A review outranks a newer answer.</summary>
    public Attempt? Shown
    {
        get
        {
            var attempts = Attempts;
            return attempts.FindLast(attempt => attempt.Review is not null)
                ?? attempts.FindLast(attempt => attempt.Answer is not null)
                ?? attempts.LastOrDefault();
        }
    }

    /// <summary>Whether a worker or a person has answered the row.</summary>
    public bool HasAnswer => Shown is { Answer: not null } or { Review.Answer: not null };

    public decimal Cost => Attempts.Sum(attempt => attempt.Cost);

    /// <summary>Finds each row's attempts. A row keeps them if the command sends other columns than before.</summary>
    public static List<BatchRow> Match(TableFile input, AnswerSetup setup, BatchJournal journal)
    {
        var earlier = journal.Setups.Values.Select(known => known.Inputs).Where(inputs => !inputs.Except(input.Columns).Any());
        var selections = earlier.Prepend(setup.Inputs).DistinctBy(inputs => BatchJournal.Hash(inputs.Order(StringComparer.Ordinal))).ToList();
        var hashes = input.Rows.Select(row => FindHash(row.Cells)).ToList();

        // Rows that send equal cells are told apart by their other cells, and only then by their order.
        var known = journal
            .Attempts.Where(attempt => attempt.Source is not null)
            .GroupBy(attempt => (Hash: attempt.Row.Split('.')[0], attempt.Source), attempt => attempt.Row)
            .ToDictionary(group => group.Key, group => new Queue<string>(group));
        var keys = input.Rows.Select((row, index) => TakeKnown(row.Cells, hashes[index])).ToList();
        var taken = keys.OfType<string>().ToHashSet();
        Dictionary<string, int> counts = [];
        return [.. keys.Select((key, index) => new BatchRow(input, index, key ?? TakeNext(hashes[index]), journal))];

        string FindHash(JsonObject cells)
        {
            var candidates = selections.ConvertAll(inputs => Hash(cells, inputs));
            return candidates.Find(hash => journal.ListAttempts($"{hash}.1").Count > 0) ?? candidates[0];
        }

        string? TakeKnown(JsonObject cells, string hash) =>
            known.Count > 0 && known.TryGetValue((hash, Hash(cells, input.Columns)), out var equal) && equal.TryDequeue(out var key) ? key : null;

        string TakeNext(string hash)
        {
            string key;
            do
            {
                counts[hash] = counts.GetValueOrDefault(hash) + 1;
                key = $"{hash}.{counts[hash]}";
            } while (taken.Contains(key));
            return key;
        }
    }

    /// <summary>Returns whether a setup would ask for the shown answer in another way than it was asked.</summary>
    public bool IsOlderThan(AnswerSetup setup)
    {
        var earlier = _journal.Setups[Shown!.Setup];
        return earlier.Id != setup.Id && (earlier.Basis != setup.Basis || Hash(Cells, earlier.Inputs) != Hash(Cells, setup.Inputs));
    }

    /// <summary>Returns a hash of all cells.</summary>
    public string HashCells() => Hash(Cells, _input.Columns);

    /// <summary>Returns the cells that a setup sends.</summary>
    public JsonObject GetData(AnswerSetup setup)
    {
        var cells = Cells;
        return new(setup.Inputs.Where(cells.ContainsKey).Select(name => KeyValuePair.Create(name, cells[name]?.DeepClone())));
    }

    // An empty cell counts like a missing column, so that a new column changes only the rows that use it.
    private static string Hash(JsonObject cells, IEnumerable<string> columns) =>
        BatchJournal.Hash(
            from name in columns.Order(StringComparer.Ordinal)
            let text = JsonText.ToCell(cells[name]).ReplaceLineEndings("\n")
            where text.Length > 0
            select (string[])[name, text]
        );
}
