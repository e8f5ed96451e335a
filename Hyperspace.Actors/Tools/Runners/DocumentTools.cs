using System.Collections.Concurrent;
using System.Globalization;
using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>Caches one document index for each folder that the document tools serve.</summary>
/// <param name="allowedFolders">The folders that this peer's agents may read, or null if they may read none.</param>
/// <param name="beginWork">Reports indexing progress.</param>
internal sealed class DocumentIndexCache(ToolFolders? allowedFolders = null, BeginWork? beginWork = null) : IDisposable
{
    private readonly ConcurrentDictionary<string, Lazy<DocumentIndex>> _indexes = new(StringComparer.Ordinal);

    /// <summary>
    /// Returns the document index for the folder in a tool's "folder" setting. If the setting is missing, uses the first folder that this peer's agents may
    /// read.
    /// </summary>
    /// <exception cref="InvalidDataException">No folder is allowed, or the folder does not exist.</exception>
    public DocumentIndex GetIndex(JsonElement configuration)
    {
        var folder = configuration.GetStringOrNull("folder") is { } named
            ? Path.GetFullPath(named)
            : allowedFolders?.First ?? throw new InvalidDataException(ToolFolders.NoAccessMessage);
        if (!Directory.Exists(folder))
        {
            throw new InvalidDataException("The tool's folder does not exist on the peer that runs the tool.");
        }

        return _indexes.GetOrAdd(folder, f => new Lazy<DocumentIndex>(() => new DocumentIndex(f, beginWork))).Value;
    }

    /// <summary>Starts indexing a configuration's folder in the background, so that the first caller does not have to wait.</summary>
    public void StartIndexing(JsonElement configuration)
    {
        if (configuration.GetStringOrNull("folder") is { } folder && Directory.Exists(folder))
        {
            GetIndex(configuration).StartIndexing();
        }
    }

    /// <summary>Validates that the configuration specifies an existing folder. Returns a refusal, or null if it does.</summary>
    public static Refusal? Validate(JsonElement configuration) =>
        configuration.GetStringOrNull("folder") is not { Length: > 0 } folder
            ? new Refusal(
                ErrorCodes.InvalidParams,
                "The tool's configuration requires a \"folder\" property with the path of the folder that contains the documents."
            )
        : Directory.Exists(folder) ? null
        : new Refusal(ErrorCodes.InvalidParams, $"The folder '{folder}' does not exist. Create it or specify another folder.");

    public void Dispose()
    {
        foreach (var index in _indexes.Values.Where(i => i.IsValueCreated))
        {
            index.Value.Dispose();
        }
    }
}

/// <summary>The built-in <c>docs-search</c> tool. Runs a full-text search over a folder of documents and ranks the results by bm25.</summary>
internal sealed class DocsSearchTool(DocumentIndexCache folders) : IBuiltinTool
{
    public string Name => "docs-search";

    public string InputSchema { get; } =
        """
            {"type":"object","properties":{
            "query":{"type":"string","minLength":1,"maxLength":1000,"description":"Words to search for, as plain text.
             Search operators are not supported."},
            "mode":{"enum":["all","any"],"default":"all","description":"Use all to require every word in a passage,
             or any to require at least one. Default: all."},
            "limit":{"type":"integer","minimum":1,"maximum":50,"default":5,"description":"Maximum number of passages to return,
             from 1 to 50. Default: 5."}
            },"required":["query"],"additionalProperties":false}
            """.ReplaceLineEndings("");

    public IReadOnlyList<string> Settings => ["folder"];

    public LocalTool Local { get; } =
        new(
            "docs-search",
            "Searches the documents (Markdown and text) in the folder that this machine shares with the tool. "
                + "Finds passages that contain the query's words and returns each passage with its file and line.",
            ["docs-search", "documents", "full-text"],
            ReadsFiles: true
        );

    public Refusal? Validate(JsonElement configuration) => DocumentIndexCache.Validate(configuration);

    public void OnOffered(JsonElement configuration) => folders.StartIndexing(configuration);

    public async Task<ToolRunResult> RunAsync(JsonElement configuration, JsonElement parameters, CancellationToken cancellationToken)
    {
        var query = parameters.GetStringOrNull("query") ?? "";
        var words = DocumentText.Tokenize(query);
        if (words.Count == 0)
        {
            return ToolRunResult.Failure(ErrorCodes.InvalidParams, "The query contains no words. Include at least one letter or digit.");
        }

        IReadOnlyList<FoundPassage> found;
        try
        {
            found = await folders
                .GetIndex(configuration)
                .SearchAsync(words, parameters.GetStringOrNull("mode") != "any", parameters.GetClampedInt32("limit", 5, 50), cancellationToken)
                .ConfigureAwait(false);
        }
        catch (Exception e) when (e is IOException or InvalidDataException)
        {
            return ToolRunResult.Failure(ErrorCodes.ToolFailed, "Could not read the folder: " + FailureReasons.Describe(e));
        }

        var text = new StringBuilder();
        text.Append(CultureInfo.InvariantCulture, $"{found.Count} passages for: {string.Join(' ', words)}\n");
        foreach (var (file, passage, score) in found)
        {
            text.Append(
                CultureInfo.InvariantCulture,
                $"\n## {passage.Title}{(passage.Heading.Length > 0 && passage.Heading != passage.Title ? " / " + passage.Heading : "")} "
                    + $"({file}:{passage.Line}, score {score:0.00})\n{passage.Text}\n"
            );
        }

        var structured = JsonSerializer.Serialize(
            new
            {
                query,
                words,
                score = found.Count > 0 ? 1 : 0,
                passages = found.Select(f => new
                {
                    title = f.Passage.Title,
                    heading = f.Passage.Heading,
                    file = f.File,
                    line = f.Passage.Line,
                    excerpt = f.Passage.Text,
                    score = Math.Round(f.Score, 4),
                }),
            }
        );
        return ToolRunResult.Success(text.ToString(), structured);
    }
}

/// <summary>The built-in <c>docs-read</c> tool. Returns a document or one of its sections, given a file name from a search result.</summary>
internal sealed class DocsReadTool(DocumentIndexCache folders) : IBuiltinTool
{
    public string Name => "docs-read";

    public string InputSchema { get; } =
        """
            {"type":"object","properties":{
            "file":{"type":"string","minLength":1,"maxLength":512,"description":"Relative path of the document, exactly as returned
             by docs-search. Omit it to list all files."},
            "section":{"type":"string","maxLength":512,"description":"Heading of the section to return, without the leading # characters.
             Case-insensitive. Default: the whole document."}
            },"additionalProperties":false}
            """.ReplaceLineEndings("");

    public IReadOnlyList<string> Settings => ["folder"];

    public LocalTool Local { get; } =
        new(
            "docs-read",
            "Returns a whole document, or one of its sections, by file name. Lists the files if no file name is given.",
            ["docs-read"],
            ReadsFiles: true
        );

    public Refusal? Validate(JsonElement configuration) => DocumentIndexCache.Validate(configuration);

    public async Task<ToolRunResult> RunAsync(JsonElement configuration, JsonElement parameters, CancellationToken cancellationToken)
    {
        try
        {
            var index = folders.GetIndex(configuration);
            if (parameters.GetStringOrNull("file") is not { } file)
            {
                var files = await index.GetFilesAsync(cancellationToken).ConfigureAwait(false);
                return ToolRunResult.Success(string.Join('\n', files), JsonSerializer.Serialize(new { files }));
            }

            if (await index.ReadAsync(file, cancellationToken).ConfigureAwait(false) is not { } text)
            {
                return ToolRunResult.Failure(ErrorCodes.InvalidParams, $"Document '{file}' was not found. Use a file name returned by docs-search.");
            }

            if (parameters.GetStringOrNull("section") is not { } section)
            {
                return ToolRunResult.Success(text);
            }

            var passages = DocumentText
                .Split(Path.GetFileName(file), text)
                .Where(p => p.Heading.Equals(section, StringComparison.OrdinalIgnoreCase))
                .Select(p => p.Text)
                .ToList();
            return passages.Count > 0
                ? ToolRunResult.Success(string.Join("\n\n", passages))
                : ToolRunResult.Failure(ErrorCodes.InvalidParams, $"'{file}' has no text under the heading '{section}'.");
        }
        catch (Exception e) when (e is IOException or InvalidDataException)
        {
            return ToolRunResult.Failure(ErrorCodes.ToolFailed, "Could not read the document: " + FailureReasons.Describe(e));
        }
    }
}
