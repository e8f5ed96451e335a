using System.Collections.Immutable;
using System.Text;
using System.Text.Json;

namespace Hyperspace.Benchmarks.Learn;

/// <summary>A user's query, labeled with the tool that should serve it.</summary>
/// <param name="Text">The query.</param>
/// <param name="Tool">The tool's name.</param>
internal sealed record LabelledQuery(string Text, string Tool);

/// <summary>Disjoint sets of training queries and held-out evaluation queries.</summary>
internal sealed record QuerySplit(ImmutableArray<LabelledQuery> Train, ImmutableArray<LabelledQuery> HeldOut);

/// <summary>
/// The ToolE data set from MetaTool (github.com/HowieHwong/MetaTool), which contains tool descriptions and user queries labeled with the correct tool.
/// <c>plugin_des.json</c> maps names to descriptions, and <c>queries.csv</c> has the columns Query and Tool.
/// </summary>
internal sealed record ToolQueries(ImmutableSortedDictionary<string, string> Tools, ImmutableArray<LabelledQuery> Queries)
{
    public const int HeldOut = 2000;
    private const string ToolsFile = "plugin_des.json";
    private const string QueriesFile = "queries.csv";

    /// <exception cref="InvalidDataException">A file is missing or malformed. The message names the file.</exception>
    public static ToolQueries Load(DirectoryInfo folder)
    {
        string Read(string name)
        {
            var path = Path.Combine(folder.FullName, name);
            return File.Exists(path)
                ? File.ReadAllText(path)
                : throw new InvalidDataException(
                    $"{name} was not found in the data folder. Pass a folder that contains {ToolsFile} and {QueriesFile} from ToolE."
                );
        }

        var tools = JsonSerializer.Deserialize<Dictionary<string, string>>(Read(ToolsFile)) ?? throw new InvalidDataException($"{ToolsFile} is empty.");
        return Parse(tools, Read(QueriesFile));
    }

    public static ToolQueries Parse(IReadOnlyDictionary<string, string> tools, string csv)
    {
        var known = tools.ToImmutableSortedDictionary(StringComparer.Ordinal);
        var rows = ParseRows(csv).ToList();
        if (rows is not [["Query", "Tool"], .. var data])
        {
            throw new InvalidDataException($"Invalid {QueriesFile}: expected the header line Query,Tool.");
        }

        var queries = data.Select(
                (row, i) =>
                    row is [var text, var tool] && known.ContainsKey(tool)
                        ? new LabelledQuery(text, tool)
                        : throw new InvalidDataException($"Invalid record {i + 2} in {QueriesFile}: expected a query and a known tool.")
            )
            .ToImmutableArray();
        return new ToolQueries(known, queries);
    }

    /// <summary>Splits the queries into training and held-out sets based on the seed. Duplicate texts are removed, so no text is in both sets.</summary>
    public QuerySplit Split(int seed, int heldOut = HeldOut)
    {
        var shuffled = Queries.DistinctBy(static q => q.Text, StringComparer.Ordinal).ToArray();
        new Random(seed).Shuffle(shuffled);
        return shuffled.Length > heldOut
            ? new QuerySplit([.. shuffled.Skip(heldOut)], [.. shuffled.Take(heldOut)])
            : throw new InvalidDataException($"Cannot hold out {heldOut} queries: the data set has only {shuffled.Length}.");
    }

    // RFC 4180: quoted fields may contain commas, line breaks and doubled quotes.
    private static IEnumerable<List<string>> ParseRows(string csv)
    {
        var row = new List<string>();
        var field = new StringBuilder();
        var quoted = false;
        for (var i = 0; i < csv.Length; i++)
        {
            var c = csv[i];
            if (quoted)
            {
                if (c != '"')
                {
                    field.Append(c);
                }
                else if (i + 1 < csv.Length && csv[i + 1] == '"')
                {
                    field.Append('"');
                    i++;
                }
                else
                {
                    quoted = false;
                }
            }
            else if (c == '"')
            {
                quoted = true;
            }
            else if (c is ',' or '\n')
            {
                row.Add(field.ToString());
                field.Clear();
                if (c == '\n')
                {
                    yield return row;
                    row = [];
                }
            }
            else if (c != '\r')
            {
                field.Append(c);
            }
        }

        if (field.Length > 0 || row.Count > 0)
        {
            row.Add(field.ToString());
            yield return row;
        }
    }
}
