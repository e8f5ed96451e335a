using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using CsvHelper;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>The cases of a file, and the columns that hold their tasks and expected answers.</summary>
internal sealed record CaseFile(List<PracticeTask> Cases, string[] Inputs, string[] Outputs)
{
    private const int MaxBytes = 64 << 20;
    private const int MaxListedFaults = 10;
    private const int MaxEchoedLength = 400;
    private const int ExcelCodePage = 1252;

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

    /// <summary>Reads CSV, JSON Lines, a JSON array, or one task per line. Without names, the columns are recognized in the first row.</summary>
    /// <exception cref="CommandException">The file has a bad row or no case.</exception>
    public static CaseFile Read(string path, string[] inputs, string[] outputs, bool needsAnswers)
    {
        // Langfuse also exports the items that were removed from a data set.
        var rows = ReadRows(path).Where(row => !(row.Fields.ContainsKey("expectedOutput") && Format(row.Fields["status"]) == "ARCHIVED")).ToList();
        if (outputs is [])
        {
            rows.ForEach(row => SplitConversation(row.Fields));
        }

        if (rows.Find(row => row.Fault is null)?.Fields is not { } first)
        {
            ThrowIfFaulty(path, rows);
            throw CommandException.Usage($"{path} has no case. Write a header, and one row for each task and its expected answer.");
        }

        string[] names = [.. first.Select(field => field.Key)];
        inputs = inputs is [] ? Recognize(names.Except(outputs), InputNames, "input_") : inputs;
        outputs = outputs is [] ? Recognize(names.Except(inputs), OutputNames, "output_") : outputs;
        var isUnknown = inputs.Concat(outputs).Any(column => rows.TrueForAll(row => Find(row.Fields, column) is null));
        if (inputs is [] || (needsAnswers && outputs is []) || isUnknown || inputs.Intersect(outputs).Any())
        {
            var known = Truncation.ToLength(string.Join(", ", names), MaxEchoedLength);
            throw CommandException.Usage($"{path} has the columns: {known}. Name the task's with --input, and the expected answer's with --expected.");
        }

        var file = new CaseFile([], inputs, outputs);
        ThrowIfFaulty(path, rows.Select(row => row with { Fault = row.Fault ?? file.Validate(row.Fields, needsAnswers) }));
        return file with { Cases = rows.ConvertAll(file.ToCase) };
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

    private static void ThrowIfFaulty(string path, IEnumerable<Row> rows)
    {
        var faults = rows.Where(row => row.Fault is not null).Select(row => $"Line {row.Line} {row.Fault}.").ToList();
        if (faults.Count > 0)
        {
            var listed = string.Join(' ', faults.Take(MaxListedFaults));
            throw CommandException.Usage($"Bad rows in {path}: {faults.Count}. {listed} No request was sent. Correct or remove them.");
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

    private static IEnumerable<Row> ReadRows(string path)
    {
        var bytes =
            new FileInfo(path).Length <= MaxBytes ? File.ReadAllBytes(path) : throw CommandException.Usage($"{path} exceeds 64 MiB. Pass a sample of it.");

        // Excel saves plain "CSV" in the system's code page. A byte order mark overrides this guess.
        var encoding = Utf8.IsValid(bytes) ? Encoding.UTF8 : CodePagesEncodingProvider.Instance.GetEncoding(ExcelCodePage)!;
        using var reader = new StreamReader(new MemoryStream(bytes), encoding);
        var text = reader.ReadToEnd();
        var isJson = text.AsSpan().TrimStart().StartsWith('{');
        return Path.GetExtension(path).ToLowerInvariant() switch
        {
            _ when text.Contains('\0', StringComparison.Ordinal) => throw CommandException.Usage($"{path} is not text. Export it as CSV."),
            ".csv" or ".tsv" => ReadCsv(text),
            ".json" when !isJson => ReadArray(Encoding.UTF8.GetBytes(text)),
            var extension => text.Split('\n', StringSplitOptions.TrimEntries)
                .Index()
                .Where(line => line.Item.Length > 0)
                .Select(line => isJson || extension == ".jsonl" ? ParseRow(line.Index + 1, line.Item) : new(line.Index + 1, new() { ["task"] = line.Item })),
        };
    }

    private static Row ParseRow(int line, string json) =>
        PracticeTask.ParseJson(json) is JsonObject fields ? new(line, fields) : new(line, [], "is not a JSON object");

    private static List<Row> ReadArray(ReadOnlySpan<byte> json)
    {
        List<Row> rows = [];
        var reader = new Utf8JsonReader(json);
        var line = 1;
        var counted = 0;
        try
        {
            while (reader.Read())
            {
                if (reader.CurrentDepth == 1)
                {
                    line += json[counted..(int)reader.TokenStartIndex].Count((byte)'\n');
                    counted = (int)reader.TokenStartIndex;
                    rows.Add(ParseRow(line, JsonElement.ParseValue(ref reader).GetRawText()));
                }
            }
        }
        catch (JsonException e)
        {
            rows.Add(new((int)(e.LineNumber ?? 0) + 1, [], "is not valid JSON"));
        }

        return rows;
    }

    private static IEnumerable<Row> ReadCsv(string text)
    {
        HashSet<long> malformedLines = [];
        var firstLine = text.TrimStart().Split('\n', 2)[0];
        var options = new CsvReaderOptions
        {
            Separator = ",;\t".MaxBy(separator => firstLine.AsSpan().Count(separator)),
            HasHeader = false,
            TrackLineNumbers = true,
            OnMalformedRecord = record => malformedLines.Add(record.LineNumber),
        };
        using var reader = CsvReader.FromText(text, options);
        string[]? header = null;
        while (reader.Read())
        {
            var cells = reader.Current.ToArray();
            var line = (int)reader.LineNumber;
            var isMalformed = malformedLines.Contains(line);
            if (cells.All(string.IsNullOrWhiteSpace))
            {
                continue;
            }

            if (header is null)
            {
                header = [.. cells.Select(name => name.Trim())];
            }
            else if (isMalformed || cells.Length != header.Length)
            {
                yield return new(line, [], isMalformed ? "has a misplaced quotation mark" : $"has {cells.Length} fields instead of {header.Length}");
            }
            else
            {
                yield return new(line, new(header.Zip(cells.Select(ParseCell), KeyValuePair.Create).DistinctBy(field => field.Key)));
            }
        }
    }

    // Exports encode structured values, and sometimes strings too, as JSON.
    private static JsonNode? ParseCell(string cell) => (cell is ['{' or '[' or '"', ..] ? PracticeTask.ParseJson(cell) : null) ?? cell;

    private string? Validate(JsonObject row, bool needsAnswer) =>
        (Format(row, Inputs, "input_").Length, Format(row, Outputs, "output_").Length) switch
        {
            (0, _) => $"has no task in '{Inputs[0]}'",
            (_, 0) when needsAnswer => $"has no expected answer in '{Outputs[0]}'",
            (> PracticeTask.MaxLength, _) or (_, > PracticeTask.MaxLength) => $"has a value of more than {PracticeTask.MaxLength} characters",
            _ => null,
        };

    private PracticeTask ToCase(Row row)
    {
        var text = Format(row.Fields, Inputs, "input_");
        var expected = Format(row.Fields, Outputs, "output_");
        var json = row.Fields.DeepClone();
        json["task"] = text;
        return new(text, json.ToJsonString(JsonText.Plain), expected.Length > 0 ? expected : null, row.Line);
    }

    private sealed record Row(int Line, JsonObject Fields, string? Fault = null);
}
