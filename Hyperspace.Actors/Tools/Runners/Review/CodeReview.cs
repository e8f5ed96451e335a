using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;

namespace Hyperspace.Actors.Tools.Runners.Review;

/// <summary>
/// Built-in <c>code-review</c>: runs the linters that this machine has on files, on a diff or on a pull request. It installs none, and runs no code of
/// the project.
/// </summary>
/// <param name="files">What may be read.</param>
/// <param name="pages">Fetches pull requests.</param>
internal sealed class CodeReview(ToolFolders files, FetchPage pages) : IBuiltinTool
{
    private const int MaxFiles = 200;
    private const int MaxFileBytes = 1024 * 1024;
    private const int FetchesAtOnce = 8;
    private const int MaxNamed = 10;
    private static readonly TimeSpan LongestReview = TimeSpan.FromSeconds(60);
    private static readonly HashSet<string> Known = [.. Linter.All.SelectMany(linter => linter.Extensions)];

    public string Name => "code-review";

    public string InputSchema { get; } =
        """
            {"type":"object","properties":{
            "path":{"type":"string","minLength":1,"maxLength":1024,"description":"A file or a folder on this machine."},
            "diff":{"type":"string","minLength":1,"maxLength":1000000,"description":"What git diff says: only its added lines are judged."},
            "repo":{"type":"string","minLength":3,"maxLength":512,"description":"A public repository, as github.com/owner/name; goes with pr."},
            "pr":{"type":"integer","minimum":1,"description":"Number of a pull request of repo."}
            },"additionalProperties":false}
            """.ReplaceLineEndings("");

    public IReadOnlyList<string> Settings => ["folder", "allowPrivate"];

    public LocalTool Local { get; } =
        new(
            "code-review",
            "Reviews code with the linters of this machine (shell, Python, JavaScript, YAML): a file or folder, a diff, or a pull request by repo "
                + "and pr. Gives findings with file and line, and a score.",
            ["code-review", "review", "lint", "static-analysis"],
            ReadsFiles: true
        );

    public Refusal? Accept(JsonElement configuration) => configuration.TextOf("folder") is null ? null : DocumentFolders.Accept(configuration);

    public async Task<ToolRun> RunAsync(JsonElement configuration, JsonElement parameters, CancellationToken cancellationToken)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
        timeout.CancelAfter(LongestReview);
        try
        {
            var open = files.Of(configuration);
            var (chosen, failure) = await ChooseAsync(open, configuration.FlagOf("allowPrivate"), parameters, timeout.Token).ConfigureAwait(false);
            return chosen is null ? failure! : await ReviewAsync(chosen, open, timeout.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return ToolRun.Failure(ErrorCodes.Timeout, $"The review took longer than {LongestReview.TotalSeconds} seconds; review fewer files at a time.");
        }
    }

    private async Task<(Chosen? Chosen, ToolRun? Failure)> ChooseAsync(
        ToolFolders open,
        bool allowPrivate,
        JsonElement parameters,
        CancellationToken cancellationToken
    )
    {
        if (parameters.TextOf("path") is { } path)
        {
            var (found, closed) = open.Find(path);
            return found is null ? Failed(closed!.Message) : (await ReadFilesAsync(open, found, cancellationToken).ConfigureAwait(false), null);
        }

        if (parameters.TextOf("diff") is { } diff)
        {
            return await ChangedAsync(diff, file => ReadChangedAsync(open, file, cancellationToken)).ConfigureAwait(false);
        }

        if (parameters.TextOf("repo") is not { } repository || parameters.NumberOf("pr", 0, int.MaxValue) is not (> 0 and var number))
        {
            return Failed("Say what to review: a path, a diff, or repo and pr.");
        }

        if (PullRequest.Of(repository, number) is not { } request)
        {
            return Failed($"'{repository}' is no repository; name it as github.com/owner/name.");
        }

        var (answer, refusal) = await pages.ReadAsync(request.Diff, allowPrivate, cancellationToken).ConfigureAwait(false);
        if (answer is null)
        {
            return (
                null,
                ToolRun.Failure(
                    ErrorCodes.ToolFailed,
                    $"{request.Diff} can't be read. {refusal!.Message} Is this machine online, and the repository public? Else give the change itself as diff."
                )
            );
        }

        using var slots = new SemaphoreSlim(FetchesAtOnce);
        return await ChangedAsync(answer.Page.Text, async file =>
            {
                // A checkout on this machine may have it, too.
                if (request.FileAt(file.Path) is not { } url)
                {
                    return await ReadChangedAsync(open, file, cancellationToken).ConfigureAwait(false);
                }

                await slots.WaitAsync(cancellationToken).ConfigureAwait(false);
                try
                {
                    return (await pages.ReadAsync(url, allowPrivate, cancellationToken).ConfigureAwait(false)).Page?.Page.Text;
                }
                finally
                {
                    slots.Release();
                }
            })
            .ConfigureAwait(false);
    }

    private static async Task<Chosen> ReadFilesAsync(ToolFolders open, string path, CancellationToken cancellationToken)
    {
        var (chosen, skipped) = (new List<ReviewedFile>(), new List<string>());
        foreach (var file in (IEnumerable<string>)(File.Exists(path) ? [path] : open.FilesIn(path).Order(StringComparer.Ordinal)))
        {
            var extension = Path.GetExtension(file);
            if (extension.Length > 0 && !Known.Contains(extension) && file != path)
            {
                continue;
            }

            if (chosen.Count == MaxFiles || new FileInfo(file).Length > MaxFileBytes)
            {
                skipped.Add($"{open.NameOf(file)} (over the limit of {MaxFiles} files and {MaxFileBytes} bytes each)");
                continue;
            }

            var reviewed = new ReviewedFile(open.NameOf(file), await File.ReadAllTextAsync(file, cancellationToken).ConfigureAwait(false), Lines: null);
            if (reviewed.Extension.Length > 0 || file == path)
            {
                chosen.Add(reviewed);
            }
        }

        return new Chosen(chosen, skipped);
    }

    /// <summary>The files of a diff. A linter needs whole files: of those that were there before, the diff has only parts.</summary>
    private static async Task<(Chosen?, ToolRun?)> ChangedAsync(string diff, Func<ChangedFile, Task<string?>> readAsync)
    {
        var changed = UnifiedDiff.Read(diff);
        if (changed.Count == 0)
        {
            return Failed("The diff adds no line; give what 'git diff' writes.");
        }

        var known = changed.Where(file => Known.Contains(Path.GetExtension(file.Path)) || Path.GetExtension(file.Path).Length == 0).Take(MaxFiles).ToList();
        var texts = await Task.WhenAll(
                known.Select(async file =>
                    file.IsNew
                        ? string.Join('\n', file.Added.OrderBy(line => line.Key).Select(line => line.Value)) + "\n"
                        : await readAsync(file).ConfigureAwait(false)
                )
            )
            .ConfigureAwait(false);
        var read = known.Zip(texts, (file, text) => (File: file, Text: text is not null && file.IsIn(text) ? text : null)).ToList();
        return (
            new Chosen(
                [.. read.Where(r => r.Text is not null).Select(r => new ReviewedFile(r.File.Path, r.Text!, [.. r.File.Added.Keys]))],
                [
                    .. changed
                        .Select(file => file.Path)
                        .Except(read.Where(r => r.Text is not null).Select(r => r.File.Path))
                        .Select(name => $"{name} ({WhySkipped(name)})"),
                ]
            ),
            null
        );
    }

    private static string WhySkipped(string name) =>
        Known.Contains(Path.GetExtension(name)) ? "the diff has only parts of it, and it can't be read whole here" : "no linter is known for it";

    private static async Task<string?> ReadChangedAsync(ToolFolders open, ChangedFile file, CancellationToken cancellationToken) =>
        open.IsOpen && open.Find(file.Path).Path is { } path && File.Exists(path) && new FileInfo(path).Length <= MaxFileBytes
            ? await File.ReadAllTextAsync(path, cancellationToken).ConfigureAwait(false)
            : null;

    private static async Task<ToolRun> ReviewAsync(Chosen chosen, ToolFolders open, CancellationToken cancellationToken)
    {
        var installed = Linter
            .All.Select(linter => (Linter: linter, Program: LinterRun.Find(linter.Name, open.Contains)))
            .Where(linter => linter.Program is not null)
            .ToList();
        var byLinter = chosen.Files.ToLookup(file => installed.Find(linter => linter.Linter.Extensions.Contains(file.Extension)));
        var reviews = await Task.WhenAll(
                byLinter
                    .Where(work => work.Key.Program is not null)
                    .Select(work => LinterRun.RunAsync(work.Key.Linter, work.Key.Program!, [.. work], cancellationToken))
            )
            .ConfigureAwait(false);
        List<string> skipped =
        [
            .. chosen.Skipped,
            .. byLinter[default].Select(file => $"{file.Name} ({WhyNone(file.Extension)})"),
            .. reviews
                .Where(review => review.Error is not null)
                .SelectMany(review => review.Files.Select(file => $"{file.Name} ({review.Linter.Name}: {review.Error})")),
        ];
        var done = reviews.Where(review => review.Error is null).ToList();
        return done.Count > 0
            ? ReviewReport.Of(done, skipped)
            : ToolRun.Failure(
                ErrorCodes.ToolFailed,
                $"Nothing was reviewed{(skipped.Count > 0 ? $": {string.Join("; ", skipped.Take(MaxNamed))}" : "")}. "
                    + $"Linters that are used where they are installed: {string.Join(", ", Linter.All.Select(linter => linter.Name))}."
            );
    }

    private static string WhyNone(string extension) =>
        Linter.All.Where(linter => linter.Extensions.Contains(extension)).Select(linter => linter.Name).ToList() is { Count: > 0 } names
            ? $"install {string.Join(" or ", names)}"
            : "no linter is known for it";

    private static (Chosen?, ToolRun?) Failed(string message) => (null, ToolRun.Failure(ErrorCodes.InvalidParams, message));

    /// <summary>What is reviewed, and what is not, with the reason.</summary>
    private sealed record Chosen(IReadOnlyList<ReviewedFile> Files, IReadOnlyList<string> Skipped);
}
