using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Cli.Tables;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Batch;

/// <summary>A row of the results file, as a person has left it.</summary>
/// <param name="Line">The row's line.</param>
/// <param name="Cells">The row's cells.</param>
/// <param name="Attempt">The attempt that the row's task ID names, or null if the row is the person's own.</param>
internal sealed record FormRow(int Line, JsonObject Cells, Attempt? Attempt)
{
    public string GetText(string column) => JsonText.ToCell(Cells[column]);
}

/// <summary>What a row of the results says about its answer.</summary>
/// <param name="Review">The review, which is <see cref="Review.None"/> if there is none.</param>
/// <param name="IsRewritten">Whether a cell differs only as a spreadsheet would change it.</param>
internal sealed record Edit(Review Review, bool IsRewritten);

/// <summary>Reads the results file as a review form. It compares each row with the answer of its own task, so a sorted or outdated copy reads right.</summary>
internal sealed class ReviewForm(TableFile file, BatchJournal journal)
{
    private readonly ResultColumns _columns = new(journal);

    public TableFile File => file;

    public IEnumerable<FormRow> Rows =>
        file.Rows.Select(row => new FormRow(row.Line, row.Cells, journal.FindAttempt(JsonText.ToCell(row.Cells[_columns.TaskId]).Trim())));

    /// <summary>Returns the first column that the form needs and lacks, or null.</summary>
    public string? FindMissingColumn() =>
        Rows.Select(row => row.Attempt)
            .OfType<Attempt>()
            .DistinctBy(attempt => attempt.Setup)
            .SelectMany(attempt => _columns.ListAnswer(attempt).Select(part => part.Column))
            .Prepend(_columns.TaskId)
            .Except(file.Columns)
            .FirstOrDefault();

    public Edit Read(FormRow row, Attempt attempt)
    {
        var remark = file.Columns.Contains(_columns.Review) ? row.GetText(_columns.Review).Trim() : attempt.Review?.Remark ?? "";
        remark = attempt.Review is { } known && SpreadsheetText.MayBeRewrite(known.Remark, remark) ? known.Remark : remark;
        var parts = _columns.ListAnswer(attempt).ToList();
        var original = attempt.Answer is null ? null : StrictJson.ParseNode(attempt.Answer);
        if (parts.TrueForAll(part => string.IsNullOrWhiteSpace(row.GetText(part.Column))))
        {
            // With an error, the row is from before its answer.
            var hadText = parts.Exists(part => !string.IsNullOrWhiteSpace(JsonText.ToCell(ResultColumns.GetValue(original, part.Member))));
            var isCleared = hadText && row.GetText(_columns.Error).Length == 0;
            return new(new(isCleared ? Review.Cleared : null, remark), IsRewritten: false);
        }

        var reviewed = attempt.GetShownAnswer();
        var corrected = parts[0].Member is null ? null : original?.DeepClone() as JsonObject ?? [];
        JsonNode? answer = corrected;
        var isChanged = false;
        var isRewritten = false;
        foreach (var (column, member) in parts)
        {
            var text = row.GetText(column);
            var before = ResultColumns.GetValue(original, member);
            var earlier = ResultColumns.GetValue(reviewed, member);

            // On the Review page, a change from 007 to 7 is a correction.
            var isImported = attempt.IsImported && !JsonNode.DeepEquals(before, earlier) && SpreadsheetText.IsSame(file.Fit(JsonText.ToCell(earlier)), text);
            if (!isImported && Shows(before, text))
            {
                isRewritten |= !SpreadsheetText.IsSame(file.Fit(JsonText.ToCell(before)), text) && !IsJsonOf(before, text);
                continue;
            }

            // The next save can also rewrite a correction, which must not count again.
            var value = Shows(earlier, text) ? earlier?.DeepClone() : ToValue(text.Trim(), before, isMember: member is not null);
            isChanged = true;
            if (member is null)
            {
                answer = value;
            }
            else
            {
                corrected![member] = value;
            }
        }

        return new(new(isChanged ? answer?.ToJsonString(JsonText.Plain) : null, remark), isRewritten);
    }

    /// <summary>Returns whether a row still shows the text that its task received. An edit, or a sort of only some columns, can change it.</summary>
    public bool ShowsInput(FormRow row, Attempt attempt, BatchRow input) =>
        input
            .GetData(journal.Setups[attempt.Setup])
            .Where(cell => file.Columns.Contains(cell.Key) && !IsJsonOf(cell.Value, row.GetText(cell.Key)))
            .All(cell => !SpreadsheetText.IsCertainlyChanged(file.Fit(JsonText.ToCell(cell.Value)), row.GetText(cell.Key)));

    /// <summary>Returns text as a value of the earlier kind, if it can be one. A comma before three digits could also separate thousands.</summary>
    public static JsonNode? ToValue(string text, JsonNode? before, bool isMember) =>
        before?.GetValueKind() switch
        {
            JsonValueKind.String => text,
            null when !isMember => text,
            _ when text.Length == 0 => null,
            JsonValueKind.Number when text.Split(',') is [_, { Length: not 3 }] => ParseJson(text.Replace(',', '.')) ?? text,
            _ when bool.TryParse(text, out var flag) => flag,
            _ => ParseJson(text) ?? text,
        };

    private static bool IsJsonOf(JsonNode? value, string text) => value is JsonObject or JsonArray && JsonNode.DeepEquals(value, ParseJson(text));

    /// <summary>Returns the value of JSON text, or null for any other text.</summary>
    public static JsonNode? ParseJson(string text)
    {
        try
        {
            return StrictJson.ParseNode(text, new() { AllowDuplicateProperties = false });
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private bool Shows(JsonNode? value, string text) => SpreadsheetText.MayBeRewrite(file.Fit(JsonText.ToCell(value)), text) || IsJsonOf(value, text);
}
