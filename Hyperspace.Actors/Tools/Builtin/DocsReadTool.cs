using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Builtin;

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
                var (skipped, _) = await index.DescribeOmissionsAsync(int.MaxValue, cancellationToken).ConfigureAwait(false);
                return ToolRunResult.Success(string.Join('\n', files.Concat(skipped)), JsonSerializer.Serialize(new { files, skipped }));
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
