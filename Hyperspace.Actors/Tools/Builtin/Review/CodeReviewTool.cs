using System.Text;
using System.Text.Json;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Builtin.Review;

/// <summary>
/// The built-in <c>code-review</c> tool. Runs the installed linters on files, a diff or a pull request. The tool never installs a linter or executes the
/// project's code.
/// </summary>
/// <param name="files">The folders that the tool may read.</param>
/// <param name="pages">The page fetcher that downloads pull requests.</param>
internal sealed class CodeReviewTool(ToolFolders files, FetchPageTool pages) : IBuiltinTool
{
    private const int MaxFiles = 200;
    private const int MaxFileBytes = 1024 * 1024;
    private const int MaxConcurrentFetches = 8;
    private const int MaxListedSkips = 10;
    private static readonly TimeSpan ReviewTimeout = TimeSpan.FromSeconds(60);
    private static readonly HashSet<string> SupportedExtensions = [.. Linter.All.SelectMany(linter => linter.Extensions)];

    public string Name => "code-review";

    public string InputSchema { get; } =
        """
            {"type":"object","description":"Pass one of: path, diff, or repo together with pr.","properties":{
            "path":{"type":"string","minLength":1,"maxLength":1024,"description":"File or folder to review, as an absolute path or
             relative to a folder that the tool may read. Takes precedence over diff and repo."},
            "diff":{"type":"string","minLength":1,"maxLength":1000000,"description":"Unified diff to review, as printed by git diff.
             Only added lines are reported. Takes precedence over repo."},
            "repo":{"type":"string","minLength":3,"maxLength":512,"description":"Public repository in the form github.com/owner/name,
             with or without https://. Requires pr."},
            "pr":{"type":"integer","minimum":1,"description":"Number of the pull request to review. Requires repo."}
            },"additionalProperties":false}
            """.ReplaceLineEndings("");

    public IReadOnlyList<string> Settings => ["folder", "allowPrivate"];

    public LocalTool Local { get; } =
        new(
            "code-review",
            "Reviews code with the linters installed on this machine (shell, Python, JavaScript, YAML). "
                + "Accepts a file or folder (path), a diff, or a pull request (repo and pr). Returns findings with file and line, and a score from 0 to 1.",
            ["code-review", "review", "lint", "static-analysis"],
            ReadsFiles: true
        );

    public Refusal? Validate(JsonElement configuration) => configuration.GetStringOrNull("folder") is null ? null : DocumentIndexCache.Validate(configuration);

    public async Task<ToolRunResult> RunAsync(JsonElement configuration, JsonElement parameters, CancellationToken cancellationToken)
    {
        using var timeout = new TimedCancellation(ReviewTimeout, RealTime.Clock, cancellationToken);
        try
        {
            var allowedFolders = files.ForConfiguration(configuration);
            var (selection, failure) = await SelectFilesAsync(allowedFolders, configuration.GetBooleanOrFalse("allowPrivate"), parameters, timeout.Token)
                .ConfigureAwait(false);
            return selection is null ? failure! : await ReviewAsync(selection, allowedFolders, timeout.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
        {
            return ToolRunResult.Failure(ErrorCodes.Timeout, $"The review timed out after {ReviewTimeout.TotalSeconds} seconds. Review fewer files at a time.");
        }
    }

    private async Task<(FileSelection? Chosen, ToolRunResult? Failure)> SelectFilesAsync(
        ToolFolders allowedFolders,
        bool allowPrivate,
        JsonElement parameters,
        CancellationToken cancellationToken
    )
    {
        if (parameters.GetStringOrNull("path") is { } path)
        {
            var (found, accessRefusal) = allowedFolders.Resolve(path);
            if (found is null)
            {
                return Failed(accessRefusal!.Message);
            }

            var selection = await ReadFilesAsync(allowedFolders, found, cancellationToken).ConfigureAwait(false);
            return (selection, null);
        }

        if (parameters.GetStringOrNull("diff") is { } diff)
        {
            return await SelectChangedFilesAsync(diff, file => ReadChangedAsync(allowedFolders, file, cancellationToken)).ConfigureAwait(false);
        }

        var number = parameters.GetClampedInt32("pr", fallback: 0, int.MaxValue);
        if (parameters.GetStringOrNull("repo") is not { } repository || number <= 0)
        {
            return Failed("Nothing to review. Pass path, diff, or both repo and pr.");
        }

        if (PullRequest.Create(repository, number) is not { } request)
        {
            return Failed($"Invalid repository '{repository}': expected github.com/owner/name.");
        }

        return await SelectPullRequestFilesAsync(request, allowedFolders, allowPrivate, cancellationToken).ConfigureAwait(false);
    }

    private async Task<(FileSelection? Chosen, ToolRunResult? Failure)> SelectPullRequestFilesAsync(
        PullRequest request,
        ToolFolders allowedFolders,
        bool allowPrivate,
        CancellationToken cancellationToken
    )
    {
        var (diffPage, refusal) = await pages.ReadAsync(request.DiffUrl, allowPrivate, cancellationToken).ConfigureAwait(false);
        if (diffPage is null)
        {
            var message =
                $"Could not fetch {request.DiffUrl}. Check that this machine is online and the repository is public, or pass the change as diff "
                + $"text. Reason: {refusal!.Message}";
            return (null, ToolRunResult.Failure(ErrorCodes.ToolFailed, message));
        }

        using var slots = new SemaphoreSlim(MaxConcurrentFetches);
        return await SelectChangedFilesAsync(diffPage.Page.Text, FetchAsync).ConfigureAwait(false);

        async Task<string?> FetchAsync(ChangedFile file)
        {
            // The host has no known URL for raw files, so try a local checkout.
            if (request.GetFileUrl(file.Path) is not { } url)
            {
                return await ReadChangedAsync(allowedFolders, file, cancellationToken).ConfigureAwait(false);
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
        }
    }

    private static async Task<FileSelection> ReadFilesAsync(ToolFolders allowedFolders, string path, CancellationToken cancellationToken)
    {
        var selection = new List<ReviewedFile>();
        var skipped = new List<string>();
        IEnumerable<string> candidates = File.Exists(path) ? [path] : allowedFolders.EnumerateFiles(path).Order(StringComparer.Ordinal);
        foreach (var file in candidates)
        {
            var extension = Path.GetExtension(file);
            if (extension.Length > 0 && !SupportedExtensions.Contains(extension) && file != path)
            {
                continue;
            }

            if (selection.Count == MaxFiles || new FileInfo(file).Length > MaxFileBytes)
            {
                skipped.Add($"{allowedFolders.GetRelativeName(file)} (exceeds the limit of {MaxFiles} files or {MaxFileBytes} bytes per file)");
                continue;
            }

            var reviewed = new ReviewedFile(
                allowedFolders.GetRelativeName(file),
                await File.ReadAllTextAsync(file, cancellationToken).ConfigureAwait(false),
                Lines: null
            );
            if (reviewed.Extension.Length > 0 || file == path)
            {
                selection.Add(reviewed);
            }
        }

        return new FileSelection(selection, skipped);
    }

    /// <summary>
    /// Selects the files that a diff changes. A diff contains only parts of a modified file, but linters need the whole file. Modified files are therefore read
    /// separately.
    /// </summary>
    private static async Task<(FileSelection?, ToolRunResult?)> SelectChangedFilesAsync(string diff, Func<ChangedFile, Task<string?>> readAsync)
    {
        var changed = UnifiedDiff.Parse(diff);
        if (changed.Count == 0)
        {
            return Failed("The diff contains no added lines. Pass the output of 'git diff'.");
        }

        var supported = changed.Where(file => SupportedExtensions.Contains(Path.GetExtension(file.Path)) || Path.GetExtension(file.Path).Length == 0).ToList();
        var texts = await Task.WhenAll(supported.Take(MaxFiles).Select(ReadTextAsync)).ConfigureAwait(false);

        var selected = new List<ReviewedFile>();
        var selectedPaths = new List<string>();
        foreach (var (file, text) in supported.Zip(texts))
        {
            if (text is not null && file.IsAppliedTo(text))
            {
                selected.Add(new ReviewedFile(file.Path, text, [.. file.Added.Keys]));
                selectedPaths.Add(file.Path);
            }
        }

        var surplus = supported.Skip(MaxFiles).Select(file => file.Path).ToList();
        var skipped = changed.Select(file => file.Path).Except([.. selectedPaths, .. surplus]).Select(name => $"{name} ({GetSkipReason(name)})");
        return (new FileSelection(selected, [.. skipped, .. surplus.Select(name => $"{name} (exceeds the limit of {MaxFiles} files)")]), null);

        async Task<string?> ReadTextAsync(ChangedFile file)
        {
            if (!file.IsNew)
            {
                return await readAsync(file).ConfigureAwait(false);
            }

            var lines = file.Added.OrderBy(line => line.Key).Select(line => line.Value);
            return string.Join('\n', lines) + "\n";
        }
    }

    private static string GetSkipReason(string name) =>
        SupportedExtensions.Contains(Path.GetExtension(name))
            ? "the diff has only part of the file, and the complete file is unavailable"
            : "no linter supports this file type";

    private static async Task<string?> ReadChangedAsync(ToolFolders allowedFolders, ChangedFile file, CancellationToken cancellationToken)
    {
        var path = allowedFolders.HasFolders ? allowedFolders.Resolve(file.Path).Path : null;
        if (!File.Exists(path) || new FileInfo(path).Length > MaxFileBytes)
        {
            return null;
        }

        return await File.ReadAllTextAsync(path, cancellationToken).ConfigureAwait(false);
    }

    private static async Task<ToolRunResult> ReviewAsync(FileSelection selection, ToolFolders allowedFolders, CancellationToken cancellationToken)
    {
        var installed = Linter
            .All.Select(linter => (Linter: linter, Program: LinterRunner.FindExecutable(linter.Name, allowedFolders.Contains)))
            .Where(linter => linter.Program is not null)
            .ToList();
        var byLinter = selection.Files.ToLookup(file => installed.Find(linter => linter.Linter.Extensions.Contains(file.Extension)));
        var reviews = await Task.WhenAll(
                byLinter
                    .Where(work => work.Key.Program is not null)
                    .Select(work => LinterRunner.RunAsync(work.Key.Linter, work.Key.Program!, [.. work], cancellationToken))
            )
            .ConfigureAwait(false);
        List<string> skipped =
        [
            .. selection.Skipped,
            .. byLinter[default].Select(file => $"{file.Name} ({DescribeMissingLinter(file.Extension)})"),
            .. reviews
                .Where(review => review.Error is not null)
                .SelectMany(review => review.Files.Select(file => $"{file.Name} ({review.Linter.Name}: {review.Error})")),
        ];
        var done = reviews.Where(review => review.Error is null).ToList();
        if (done.Count > 0)
        {
            return ReviewReport.Create(done, skipped);
        }

        var reasons = skipped.Count > 0 ? $": {string.Join("; ", skipped.Take(MaxListedSkips))}" : "";
        return ToolRunResult.Failure(
            ErrorCodes.ToolFailed,
            $"No files were reviewed{reasons}. Supported linters, if installed: {string.Join(", ", Linter.All.Select(linter => linter.Name))}."
        );
    }

    private static string DescribeMissingLinter(string extension) =>
        Linter.All.Where(linter => linter.Extensions.Contains(extension)).Select(linter => linter.Name).ToList() is { Count: > 0 } names
            ? $"install {string.Join(" or ", names)}"
            : "no linter supports this file type";

    private static (FileSelection?, ToolRunResult?) Failed(string message) => (null, ToolRunResult.Failure(ErrorCodes.InvalidParams, message));

    /// <summary>The files to review, and the skipped files with the reason for each.</summary>
    private sealed record FileSelection(IReadOnlyList<ReviewedFile> Files, IReadOnlyList<string> Skipped);
}
