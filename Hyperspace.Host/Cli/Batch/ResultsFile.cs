using System.Security.Cryptography;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Tables;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Batch;

/// <summary>Reads and writes a table's results. In a file that a person has saved, it changes only the cells that are outdated and unedited.</summary>
internal sealed class ResultsFile(string path, TableFile input, BatchJournal journal)
{
    private const string Unfinished = "No answer yet. Repeat the command.";
    private const string Safe = "The answers are saved, and repeating the command writes them.";

    private readonly ResultColumns _columns = new(journal);

    private string Name => Path.GetFileName(path);

    /// <summary>Returns the file as it is now, or null if it is missing or empty.</summary>
    /// <exception cref="CommandException">The file is unreadable, or lacks a column.</exception>
    public ReviewForm? Read()
    {
        if (new FileInfo(path) is not { Exists: true, Length: > 0 })
        {
            return null;
        }

        var form = new ReviewForm(TableFile.ReadResults(path, _columns.TaskId), journal);
        return form.FindMissingColumn() is { } missing
            ? throw CommandException.Usage(
                $"{Name} has no column '{missing}', so it was neither read nor changed. Restore that column, or rename the file to have it written again."
            )
            : form;
    }

    /// <summary>Marks the rows that a person has deleted from a form.</summary>
    public void MarkDeleted(ReviewForm? form, List<BatchRow> rows)
    {
        var isEdited = form is not null && GetHash() != journal.Table.UneditedHash;
        var present = isEdited ? form!.Rows.Select(row => row.Attempt?.Row).ToHashSet() : null;
        foreach (var row in rows)
        {
            row.IsDeleted = present?.Contains(row.Key) == false && row.Attempts is [var first, ..] && first.Number < journal.Table.ListedAttempts;
        }
    }

    /// <summary>Names a copy in another format that was saved later, because a spreadsheet often suggests its own.</summary>
    public string? DescribeNewerCopy()
    {
        string[] extensions = [".xlsx", ".ods", ".xls", ".numbers", ".csv"];
        var copy = extensions.Select(extension => Path.ChangeExtension(path, extension)).FirstOrDefault(IsNewerCopy);
        return copy is null ? null : $"{Path.GetFileName(copy)} is newer than {Name}, and is not read. If it has your reviews, save it as {Name}.";

        bool IsNewerCopy(string other) => File.Exists(path) && File.Exists(other) && File.GetLastWriteTimeUtc(other) > File.GetLastWriteTimeUtc(path);
    }

    /// <summary>Brings the file up to date with the journal.</summary>
    /// <exception cref="CommandException">The file is open in a spreadsheet, is unreadable or has changed meanwhile.</exception>
    public void Write(List<BatchRow> rows)
    {
        journal.Sync();
        var hash = GetHash();
        var form = Read();
        MarkDeleted(form, rows);
        var listed = rows.FindAll(row => row.Attempts.Count > 0 && !row.IsDeleted);
        var changes = form is null ? null : FindChanges(form, listed);
        if (changes is { IsEmpty: true })
        {
            ForgetReplaced();
            return;
        }

        string[] columns = [.. input.Columns, .. _columns.List(listed.Select(row => row.Shown!))];
        var isEdited = form is not null && hash != journal.Table.UneditedHash;
        var bytes = isEdited
            ? form!.File.Update(columns, changes!.Cells, changes.Removed, changes.Added.Select(Format), input)
            : input.Render(columns, listed.Select(Format));
        Replace(bytes, hash, keepsCopy: isEdited && (changes!.Removed.Count > 0 || changes.ReplacesTypedCells));
        ForgetReplaced();
        foreach (var row in listed)
        {
            if (row.Attempts[0] is var first && row.HashCells() is var source && source != first.Source)
            {
                journal.Save(first with { Source = source });
            }
        }

        journal.Save(journal.Table with { UneditedHash = isEdited ? null : ToHash(bytes), ListedAttempts = journal.Attempts.Count });
        journal.Sync();
    }

    private static string ToHash(byte[] bytes) => Convert.ToHexStringLower(SHA256.HashData(bytes));

    private static void Put(JsonObject target, JsonObject cells)
    {
        foreach (var (column, value) in cells)
        {
            target[column] = value?.DeepClone();
        }
    }

    private static JsonObject Select(JsonObject cells, Func<KeyValuePair<string, JsonNode?>, bool> isIncluded) =>
        new(cells.Where(isIncluded).Select(cell => KeyValuePair.Create(cell.Key, cell.Value?.DeepClone())));

    private string? GetHash() => File.Exists(path) ? ToHash(UserFile.ReadBytes(path, TableLimits.MaxResultsBytes)) : null;

    // From now on, the replaced review in the file is a person's new decision.
    private void ForgetReplaced() =>
        journal.Attempts.Where(attempt => attempt.Replaced is not null).ToList().ForEach(attempt => journal.Save(attempt with { Replaced = null }));

    private JsonObject Format(BatchRow row)
    {
        var shown = row.Shown!;
        var cells = row.Cells;
        Put(cells, _columns.FormatAnswer(shown));
        cells[_columns.Review] = shown.Review?.Remark ?? "";
        Put(cells, FormatStatus(row));
        return cells;
    }

    private JsonObject FormatStatus(BatchRow row) =>
        new()
        {
            [_columns.Error] = row.HasAnswer ? "" : row.Attempts[^1].Error ?? Unfinished,
            [_columns.Cost] = row.Cost,
            [_columns.TaskId] = row.Shown!.TaskId,
        };

    private Changes FindChanges(ReviewForm form, List<BatchRow> listed)
    {
        var changes = new Changes();
        var byKey = listed.ToDictionary(row => row.Key);
        HashSet<string> present = [];
        foreach (var saved in form.Rows)
        {
            if (saved.Attempt is not { } attempt)
            {
                continue;
            }

            if (!byKey.TryGetValue(attempt.Row, out var row))
            {
                changes.Removed.Add(saved.Line);
                continue;
            }

            present.Add(row.Key);
            var review = form.Read(saved, attempt).Review;
            var isOutdated = row.Shown!.Number == attempt.Number ? attempt.Outdates(review) : row.Shown.IsImported && review == Review.None;
            var cells = isOutdated ? FindImportedCells(form, saved, row) : FindOutdatedCells(saved, row, review);
            changes.ReplacesTypedCells |= isOutdated && review != Review.None;
            if (row.HashCells() != row.Attempts[0].Source)
            {
                Put(cells, row.Cells);
                changes.ReplacesTypedCells = true;
            }

            if (cells.Count > 0)
            {
                changes.Cells[saved.Line] = cells;
            }
        }

        changes.Added.AddRange(listed.Where(row => !present.Contains(row.Key)));
        return changes;
    }

    private JsonObject FindImportedCells(ReviewForm form, FormRow saved, BatchRow row)
    {
        var wanted = FormatStatus(row);
        _columns.ListAnswer(saved.Attempt!).ToList().ForEach(part => wanted[part.Column] = null);
        Put(wanted, _columns.FormatAnswer(row.Shown!));
        wanted[_columns.Review] = row.Shown!.Review?.Remark ?? "";
        return Select(wanted, cell => !SpreadsheetText.IsSame(form.File.Fit(JsonText.ToCell(cell.Value)), saved.GetText(cell.Key)));
    }

    private JsonObject FindOutdatedCells(FormRow saved, BatchRow row, Review review)
    {
        var attempt = saved.Attempt!;
        var shown = row.Shown!;
        var wanted = FormatStatus(row);
        var isBlank = _columns.ListAnswer(attempt).All(part => saved.GetText(part.Column).Length == 0);
        var isTouched = review.Answer is not null || (review.Remark.Length > 0 && !isBlank);
        if (isTouched)
        {
            // The ID says which answer the person saw.
            wanted.Remove(_columns.TaskId);
        }
        else if (isBlank || shown.Number != attempt.Number)
        {
            _columns.ListAnswer(attempt).ToList().ForEach(part => wanted[part.Column] = null);
            Put(wanted, _columns.FormatAnswer(shown));
        }

        return Select(wanted, cell => !SpreadsheetText.MayBeRewrite(JsonText.ToCell(cell.Value), saved.GetText(cell.Key)));
    }

    private void Replace(byte[] bytes, string? hash, bool keepsCopy)
    {
        // The spreadsheet's next save would undo the change.
        string[] markers = [$".~lock.{Name}#", $"~${Name}"];
        if (markers.FirstOrDefault(marker => File.Exists(Path.Combine(Path.GetDirectoryName(path)!, marker))) is { } open)
        {
            throw new CommandException($"{Name} is open in a spreadsheet, and was not changed. Save and close it, or delete a leftover '{open}'. {Safe}");
        }

        try
        {
            PrivateFiles.Write(path, bytes, Commit);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CommandException($"Cannot write {Name}. {e.Message} {Safe}");
        }

        void Commit(string temporary)
        {
            if (GetHash() != hash)
            {
                throw new CommandException($"{Name} was saved while the command wrote it, and was not changed. {Safe}");
            }

            if (keepsCopy)
            {
                var copies = Enumerable.Range(1, int.MaxValue).Select(n => Path.ChangeExtension(path, $".backup-{n}{Path.GetExtension(path)}"));
                var copy = copies.First(name => !File.Exists(name));
                File.Copy(path, copy);
                Print.Notices($"Rows have changed in the input or in the browser. Your version of the results is kept as {Path.GetFileName(copy)}.");
            }

            // A reviewer who shares the folder needs the usual permissions, or those that the file has.
            File.Open(path, FileMode.OpenOrCreate, FileAccess.Write).Dispose();
            if (!OperatingSystem.IsWindows())
            {
                File.SetUnixFileMode(temporary, File.GetUnixFileMode(path));
            }

            PrivateFiles.Replace(temporary, path);
        }
    }

    private sealed class Changes
    {
        public Dictionary<int, JsonObject> Cells { get; } = [];

        public HashSet<int> Removed { get; } = [];

        public List<BatchRow> Added { get; } = [];

        /// <summary>Whether cells of the input's columns, or of a review, are replaced.</summary>
        public bool ReplacesTypedCells { get; set; }

        public bool IsEmpty => Cells.Count + Removed.Count + Added.Count == 0;
    }
}
