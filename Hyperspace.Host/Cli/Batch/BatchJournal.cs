using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Serialization;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Batch;

/// <summary>
/// Remembers each row's task and answer in a hidden file beside the results. Tasks expire and people edit the results, so neither can tell what was asked,
/// answered and taught. Each line replaces an earlier record. This type is thread-safe.
/// </summary>
internal sealed class BatchJournal : IDisposable
{
    private const int HashBytes = 12;

    private static readonly JsonSerializerOptions Options = new(JsonText.Plain)
    {
        PropertyNamingPolicy = JsonNamingPolicy.CamelCase,
        DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull,
        Converters = { new JsonStringEnumConverter<AttemptState>(JsonNamingPolicy.CamelCase) },
    };

    private readonly Lock _gate = new();
    private readonly FileStream _file;
    private readonly List<Attempt> _attempts = [];
    private readonly Dictionary<string, int[]> _byRow = [];
    private readonly Dictionary<string, int> _byTask = [];
    private readonly OrderedDictionary<string, AnswerSetup> _setups = [];

    /// <summary>Opens or creates the journal of a results file. Its lock keeps a second command out.</summary>
    /// <exception cref="CommandException">The journal is in use or damaged, or the results file has none.</exception>
    public BatchJournal(string results)
    {
        var path = Path.Combine(Path.GetDirectoryName(results)!, $".{Path.GetFileName(results)}.journal");
        if (File.Exists(results) && new FileInfo(path) is not { Exists: true, Length: > 0 })
        {
            throw CommandException.Usage(
                $"{results} exists, but its journal {Path.GetFileName(path)} does not. Nothing was changed. If you moved or renamed the results, "
                    + "do the same with that hidden file. To start again, pass another --out."
            );
        }

        try
        {
            PrivateFiles.Touch(path);
            _file = new(path, FileMode.Open, FileAccess.ReadWrite, FileShare.None);
        }
        catch (Exception e) when (e is IOException or UnauthorizedAccessException)
        {
            throw new CommandException($"Cannot open the table's journal. {e.Message} Wait for another command on this table, or pass another --out.");
        }

        if (!TryLoad())
        {
            _file.Dispose();
            throw new CommandException($"{path} is damaged, or from a newer version. Nothing was changed. Restore it, upgrade, or pass another --out.");
        }
    }

    public TableRecord Table { get; private set; } = new(Guid.CreateVersion7().ToString("N"));

    /// <summary>All attempts, oldest first. Read them only while no row runs.</summary>
    public IReadOnlyList<Attempt> Attempts => _attempts;

    /// <summary>The setups, oldest first.</summary>
    public IReadOnlyDictionary<string, AnswerSetup> Setups => _setups;

    /// <summary>Returns 24 hex digits that identify values.</summary>
    public static string Hash(params object?[] values) => Convert.ToHexStringLower(SHA256.HashData(JsonSerializer.SerializeToUtf8Bytes(values)), 0, HashBytes);

    /// <summary>Returns a row's attempts, oldest first.</summary>
    public List<Attempt> ListAttempts(string row)
    {
        lock (_gate)
        {
            return [.. _byRow.GetValueOrDefault(row, []).Select(number => _attempts[number])];
        }
    }

    /// <summary>Returns the attempt that has or had a task ID, or null.</summary>
    public Attempt? FindAttempt(string taskId) => _byTask.TryGetValue(taskId, out var number) ? _attempts[number] : null;

    public void Save(TableRecord table) => Append(new(Table: table));

    public void Save(AnswerSetup setup) => Append(new(Setup: setup));

    public Attempt Save(Attempt attempt)
    {
        Append(new(Attempt: attempt));
        return attempt;
    }

    /// <summary>Protects the saved records from a power failure. Until then, a task's idempotency key finds its answer again.</summary>
    public void Sync() => _file.Flush(flushToDisk: true);

    public void Dispose() => _file.Dispose();

    private bool TryLoad()
    {
        using var reader = new StreamReader(_file, leaveOpen: true);
        while (reader.ReadLine() is { } text)
        {
            var line = Parse(text);
            if (line?.Table?.Version > Table.Version || line?.Attempt?.Number > _attempts.Count)
            {
                return false;
            }

            Apply(line ?? new());
        }

        return true;

        // A crash can leave half a line.
        static Line? Parse(string text)
        {
            try
            {
                return text.Length > 0 ? JsonSerializer.Deserialize<Line>(text, Options) : null;
            }
            catch (JsonException)
            {
                return null;
            }
        }
    }

    private void Append(Line line)
    {
        byte[] bytes = [(byte)'\n', .. JsonSerializer.SerializeToUtf8Bytes(line, Options)];
        lock (_gate)
        {
            _file.Write(bytes);
            _file.Flush();
            Apply(line);
        }
    }

    private void Apply(Line line)
    {
        Table = line.Table ?? Table;
        if (line.Setup is { } setup)
        {
            _setups[setup.Id] = setup;
        }

        if (line.Attempt is not { } attempt)
        {
            return;
        }

        _byTask[attempt.TaskId] = attempt.Number;
        if (attempt.Number < _attempts.Count)
        {
            _attempts[attempt.Number] = attempt;
            return;
        }

        _attempts.Add(attempt);
        _byRow[attempt.Row] = [.. _byRow.GetValueOrDefault(attempt.Row, []), attempt.Number];
    }

    private sealed record Line(TableRecord? Table = null, AnswerSetup? Setup = null, Attempt? Attempt = null);
}
