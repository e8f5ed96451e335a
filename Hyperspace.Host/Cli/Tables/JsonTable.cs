using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Tables;

/// <summary>A table in JSON Lines or a JSON array. Its columns are the members of all rows.</summary>
internal sealed class JsonTable(bool isArray) : TableFile
{
    private readonly List<(int Line, string Json)> _rows = [];
    private readonly List<string> _columns = [];
    private readonly HashSet<string> _names = [];

    public override IReadOnlyList<string> Columns => _columns;

    public override IReadOnlyList<TableRow> Rows => new RowList<(int Line, string Json)>(_rows, row => new(row.Line, ParseRow(row.Json)!));

    public static JsonTable Parse(string text)
    {
        var table = new JsonTable(text.AsSpan().TrimStart().StartsWith('['));
        table.AddAll(text);
        return table;
    }

    /// <summary>Creates a table with one column from the lines of a text.</summary>
    public static JsonTable FromLines(string text, string column)
    {
        var table = new JsonTable(isArray: false);
        foreach (var (line, value) in SplitLines(text))
        {
            table.Add(line, Format(new() { [column] = value }));
        }

        return table;
    }

    public override byte[] Render(IReadOnlyList<string> columns, IEnumerable<JsonObject> rows) => Write(rows.Select(row => Format(row, columns)));

    public override byte[] Update(
        IReadOnlyList<string> newColumns,
        IReadOnlyDictionary<int, JsonObject> changesByLine,
        IReadOnlySet<int> removedLines,
        IEnumerable<JsonObject> appended,
        TableFile? source = null
    )
    {
        string[] columns = [.. Columns.Union(newColumns)];
        var kept = _rows
            .Where(row => !removedLines.Contains(row.Line))
            .Select(row => changesByLine.TryGetValue(row.Line, out var changes) ? Change(row.Json, changes) : row.Json);
        return Write(kept.Concat(appended.Select(row => Format(row, columns))));
    }

    private static IEnumerable<(int Line, string Text)> SplitLines(string text)
    {
        using var reader = new StringReader(text);
        for (var number = 1; reader.ReadLine() is { } line; number++)
        {
            if (!string.IsNullOrWhiteSpace(line))
            {
                yield return (number, line.Trim());
            }
        }
    }

    private static JsonObject? ParseRow(string json)
    {
        try
        {
            return StrictJson.ParseNode(json, UserFile.JsonOptions) as JsonObject;
        }
        catch (JsonException)
        {
            return null;
        }
    }

    private static string Change(string json, JsonObject changes)
    {
        var row = ParseRow(json)!;
        foreach (var (column, value) in changes)
        {
            row[column] = value?.DeepClone();
        }

        return Format(row);
    }

    private static string Format(JsonObject row) => row.ToJsonString(JsonText.Plain);

    private static string Format(JsonObject row, IEnumerable<string> columns) =>
        Format(new(columns.Where(row.ContainsKey).Select(column => KeyValuePair.Create(column, row[column]?.DeepClone()))));

    private void AddAll(string text)
    {
        if (isArray)
        {
            AddItems(Encoding.UTF8.GetBytes(text));
            return;
        }

        foreach (var (line, json) in SplitLines(text))
        {
            Add(line, json);
        }
    }

    private void AddItems(ReadOnlySpan<byte> json)
    {
        var reader = new Utf8JsonReader(json, new JsonReaderOptions { AllowTrailingCommas = true, CommentHandling = JsonCommentHandling.Skip });
        var line = 1;
        var counted = 0;
        var previous = 0;
        try
        {
            while (reader.Read())
            {
                if (reader.CurrentDepth == 1)
                {
                    var start = (int)reader.TokenStartIndex;
                    line += json[counted..start].Count((byte)'\n');
                    counted = start;
                    reader.Skip();

                    // Items that share a line get consecutive numbers.
                    previous = Math.Max(line, previous + 1);
                    Add(previous, Encoding.UTF8.GetString(json[start..(int)reader.BytesConsumed]));
                }

                if (previous > TableLimits.MaxRows)
                {
                    throw TooLarge("The JSON array", TableLimits.MaxRows, "rows");
                }
            }
        }
        catch (JsonException e)
        {
            BadRows.Add(new((int)(e.LineNumber ?? 0) + 1, "is not valid JSON"));
        }
    }

    private void Add(int line, string json)
    {
        if (!json.StartsWith('{') || ParseRow(json) is not { } row)
        {
            BadRows.Add(new(line, "is not a JSON object"));
            return;
        }

        _rows.Add((line, json));
        _columns.AddRange(row.Select(member => member.Key).Where(_names.Add));
    }

    private byte[] Write(IEnumerable<string> rows)
    {
        using var bytes = new MemoryStream();
        using (var writer = new StreamWriter(bytes))
        {
            writer.Write(isArray ? "[\n" : "");
            var separator = "";
            foreach (var row in rows)
            {
                writer.Write(separator);
                writer.Write(row);
                separator = isArray ? ",\n" : "\n";
            }

            writer.Write(isArray ? "\n]\n" : "\n");
        }

        return bytes.ToArray();
    }
}
