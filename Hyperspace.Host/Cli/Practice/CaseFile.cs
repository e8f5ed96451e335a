using System.Text;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Host.Cli.Tables;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>The cases of a file, and the columns that hold their tasks and expected answers.</summary>
internal sealed record CaseFile(List<PracticeTask> Cases, string[] Inputs, string[] Outputs, string? Notice = null)
{
    private const int MaxEchoedLength = 400;

    // In order of preference: beside an expected answer, "output" and "answer" hold an agent's earlier attempt.
    private static readonly string[] InputNames = ["task", "input", "inputs", "question", "prompt", "text", "messages"];
    private static readonly string[] OutputNames =
    [
        "expected",
        "expectedoutput",
        "expectedanswer",
        "ideal",
        "truth",
        "groundtruth",
        "right",
        "label",
        "outputs",
        "output",
        "answers",
        "answer",
    ];

    /// <summary>Reads a table, or one task per line. Without names, the columns are recognized in the first row.</summary>
    /// <exception cref="CommandException">The file has a bad row or no case.</exception>
    public static CaseFile Read(string path, string[] inputs, string[] outputs, bool needsAnswers, Encoding? encoding = null, string? sheet = null)
    {
        HashSet<string> expectedNames = new([.. inputs, .. outputs, .. InputNames, .. OutputNames], StringComparer.OrdinalIgnoreCase);
        var options = new TableOptions
        {
            Encoding = encoding,
            Sheet = sheet,
            IsKnownColumn = expectedNames.Contains,
            SkipsUnnamedColumns = true,
            LineColumn = "task",
        };
        var table = TableFile.Parse(path, UserFile.ReadBytes(path, TableLimits.MaxFileBytes), options);

        // Langfuse also exports the items that were removed from a data set.
        var rows = table
            .Rows.Select(row => table is GridTable ? ParseCells(row) : row)
            .Where(row => !(row.Cells.ContainsKey("expectedOutput") && Format(row.Cells["status"]) == "ARCHIVED"))
            .ToList();
        if (outputs is [])
        {
            // 'runs export' also lists the runs that no reviewer accepted or corrected.
            rows.RemoveAll(row => needsAnswers && row.Cells.ContainsKey("runId") && row.Cells.ContainsKey("expected") && row.Cells["expected"] is null);
            rows.ForEach(row => SplitConversation(row.Cells));
        }

        if (rows is not [{ Cells: var first }, ..])
        {
            TableFile.ThrowIfAny(path, table.BadRows);
            throw CommandException.Usage($"{path} has no case. Write a header, and one row for each task and its expected answer.");
        }

        string[] names = [.. first.Select(field => field.Key)];
        inputs = inputs is [] ? Recognize(names.Except(outputs), InputNames, "input_") : inputs;
        outputs = outputs is [] ? Recognize(names.Except(inputs), OutputNames, "output_") : outputs;
        var isUnknown = inputs.Concat(outputs).Any(column => rows.TrueForAll(row => Find(row.Cells, column) is null));
        if (inputs is [] || (needsAnswers && outputs is []) || isUnknown || inputs.Intersect(outputs).Any())
        {
            var known = Truncation.ToLength(string.Join(", ", names), MaxEchoedLength);
            throw CommandException.Usage($"{path} has the columns: {known}. Name the task's with --input, and the expected answer's with --expected.");
        }

        var file = new CaseFile([], inputs, outputs);
        var invalid = rows.Select(row => file.Validate(row.Cells, needsAnswers) is { } fault ? new BadRow(row.Line, fault) : null).OfType<BadRow>();
        TableFile.ThrowIfAny(path, table.BadRows.Concat(invalid));
        return file with { Cases = rows.ConvertAll(file.ToCase), Notice = table.Notice };
    }

    // A file for fine-tuning has its answer in the conversation's last message.
    private static void SplitConversation(JsonObject row)
    {
        if (row["messages"] is JsonArray chat && chat is [_, .., JsonObject last] && $"{last["role"]}" == "assistant" && !row.ContainsKey("answer"))
        {
            chat.Remove(last);
            row["answer"] = Format(last["content"]);
        }
    }

    // LangSmith's CSV has a column with a prefix for each key of an example's inputs and outputs.
    private static string[] Recognize(IEnumerable<string> names, string[] known, string prefix)
    {
        var matches = known.Join(
            names,
            word => word,
            name => string.Concat(name.Where(char.IsLetterOrDigit)),
            (_, name) => name,
            StringComparer.OrdinalIgnoreCase
        );
        return matches.FirstOrDefault() is { } best ? [best] : [.. names.Where(name => name.StartsWith(prefix, StringComparison.Ordinal))];
    }

    private static JsonNode? Find(JsonObject row, string column) =>
        row[column] ?? column.Split('.').Aggregate((JsonNode?)row, (node, name) => (node as JsonObject)?[name]);

    private static string Format(JsonObject row, string[] columns, string prefix) =>
        columns switch
        {
            _ when columns.All(column => Format(Find(row, column)).Length == 0) => "",

            // LangSmith wraps even a single value in an object.
            ["inputs" or "outputs"] when row[columns[0]] is JsonObject { Count: 1 } wrapper => Format(wrapper.First().Value),
            [var column] => Format(Find(row, column)),
            _ => Format(new JsonObject(columns.Select(column => KeyValuePair.Create(GetKey(column, columns, prefix), Find(row, column)?.DeepClone())))),
        };

    private static string GetKey(string column, string[] columns, string prefix) =>
        columns.All(name => name.StartsWith(prefix, StringComparison.Ordinal)) ? column[prefix.Length..] : column;

    private static string Format(JsonNode? value) =>
        value switch
        {
            null or JsonValue => $"{value}".Trim(),
            _ when IsMessage(value) => Format(value["content"]),
            JsonArray { Count: > 0 } parts when parts.All(IsTextPart) => string.Join('\n', parts.Select(part => Format(part!["text"]))),
            JsonArray and [var only] when IsMessage(only) => Format(only),
            JsonArray { Count: > 1 } chat when chat.All(IsMessage) => string.Join('\n', chat.Select(message => $"{message!["role"]}: {Format(message)}")),
            _ => value.ToJsonString(JsonText.Plain),
        };

    private static bool IsMessage(JsonNode? value) =>
        value is JsonObject message && message.ContainsKey("role") && message["content"] is JsonValue or JsonArray;

    private static bool IsTextPart(JsonNode? value) => value is JsonObject part && $"{part["type"]}" == "text" && part["text"] is JsonValue;

    private static TableRow ParseCells(TableRow row) =>
        row with
        {
            Cells = new(row.Cells.Select(cell => KeyValuePair.Create(cell.Key, ParseCell(cell.Value!)))),
        };

    // Exports encode structured values, and sometimes strings too, as JSON.
    private static JsonNode? ParseCell(JsonNode cell) => ($"{cell}" is ['{' or '[' or '"', ..] text ? PracticeTask.ParseJson(text) : null) ?? cell.DeepClone();

    private string? Validate(JsonObject row, bool needsAnswer) =>
        (Format(row, Inputs, "input_").Length, Format(row, Outputs, "output_").Length) switch
        {
            (0, _) => $"has no task in '{Inputs[0]}'",
            (_, 0) when needsAnswer => $"has no expected answer in '{Outputs[0]}'",
            (> PracticeTask.MaxLength, _) or (_, > PracticeTask.MaxLength) => $"has a value of more than {PracticeTask.MaxLength} characters",
            _ => null,
        };

    private PracticeTask ToCase(TableRow row)
    {
        var text = Format(row.Cells, Inputs, "input_");
        var expected = Format(row.Cells, Outputs, "output_");
        var json = row.Cells.DeepClone();
        json["task"] = text;
        return new(text, json.ToJsonString(JsonText.Plain), expected.Length > 0 ? expected : null, row.Line);
    }
}
