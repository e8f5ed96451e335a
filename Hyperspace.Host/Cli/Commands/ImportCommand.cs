using System.CommandLine;
using Hyperspace.Actors.Guard;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Transcripts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace lessons import</c> command, which imports instruction files and transcripts after the user confirms.</summary>
internal static class ImportCommand
{
    private const int PreviewLength = 120;
    private const int DefaultRuns = 20;
    private const int MaxRuns = 200;

    public static Command Create()
    {
        var file = new Argument<string?>("FILE")
        {
            Arity = ArgumentArity.ZeroOrOne,
            Description =
                "An instruction file such as AGENTS.md, a transcript, a JSON file of OTLP traces, or a folder (default: this project's instruction files, "
                + "your agents' memory files, and the transcripts of Claude Code and Codex).",
        };
        var share = new Option<bool>("--share") { Description = "Send each item to the circle of its own project (default: everything stays private)." };
        var taskType = new Option<string?>("--task-type")
        {
            Description = "The task type for all imported runs (default: derived from the tools that each run used).",
        };
        var limit = CommonOptions.CreateNumber("--limit", $"The maximum number of runs to import, newest first (1 to {MaxRuns}).", DefaultRuns, 1, MaxRuns);
        var yes = new Option<bool>("--yes", "-y") { Description = "Import without asking for confirmation." };
        var audience = new Option<string?>("--audience") { Description = "The recipients: private, public or a circle's name (default: private)." };
        return new Command("import", "Import lessons from instruction files, and runs from transcripts. Shows a preview and asks for confirmation.")
        {
            file,
            taskType,
            limit,
            share,
            audience,
            yes,
        }.Runs(cli => RunAsync(cli, new ImportOptions(cli.Get(file), cli.Get(taskType), cli.Get(limit), cli.Get(audience), cli.Get(share), cli.Get(yes))));
    }

    private static async Task RunAsync(CommandContext cli, ImportOptions options)
    {
        var path = options.Path;
        var target = options.Target;
        if (target != "private" && ApiClient.User != CallerKind.Person)
        {
            throw new CommandException(
                "Only a person can share an import. Import privately, or ask the user to run this in their own terminal.",
                ErrorCodes.OperationDenied
            );
        }

        var imported = new ImportLog(cli.Data, isSharing: target != "private");
        var instructions = await InstructionImport.PlanAsync(cli.Data, imported, path, target, cli.Token);
        var home = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);
        var folders = TranscriptFolders.GetDefaults(home, Terminal.GetVariable);
        FoundRuns found;
        List<PreviewedRun> previews;
        using (ProgressIndicator.Start("Reading transcripts"))
        {
            found = FindRuns(TranscriptFolders.Find(path, folders), imported, options.Limit, cli.Token);
            previews = await PreviewAllAsync(cli, found, imported, options);
        }

        if (!cli.IsJson)
        {
            instructions.ForEach(project => project.PrintPreview());
            ImportPreview.PrintRuns(previews, PreviewLength);
            ImportPreview.PrintSummary(previews, found);
        }

        var added = instructions.Sum(project => project.Added.Count);
        var removed = instructions.Sum(project => project.Removed.Count);
        var hasChanges = previews.Count + added + removed > 0;
        if (!hasChanges || !IsConfirmed(cli, options, previews))
        {
            var hasFiles = found.Files + instructions.Count > 0;
            var message = hasFiles
                ? "Nothing was recorded."
                : $"No instruction files or transcripts found in {path ?? string.Join(", ", folders)}. Pass a file or folder.";
            await cli.ReportAsync(ImportPreview.ToJson(previews, found, instructions, recorded: false), message);
            return;
        }

        using (ProgressIndicator.Start("Importing"))
        {
            foreach (var project in instructions)
            {
                var refused = await project.ApplyAsync(cli.Data, imported, cli.Token);
                added -= refused;
            }

            await RecordAsync(cli, previews, imported);
        }

        await cli.ReportAsync(
            ImportPreview.ToJson(previews, found, instructions, recorded: true),
            $"Recorded {previews.Count} runs. Added {added} lessons from instruction files and removed {removed}. See 'hyperspace lessons list'.",
            target == "private" ? "The additions are private. To send them to your team, run 'hyperspace lessons import' with --share." : null
        );
    }

    private static bool IsConfirmed(CommandContext cli, ImportOptions options, List<PreviewedRun> previews) =>
        options.SkipsConfirmation || (!cli.IsJson && Confirm(previews));

    private static async Task<List<PreviewedRun>> PreviewAllAsync(CommandContext cli, FoundRuns found, ImportLog imported, ImportOptions options)
    {
        var previews = new List<PreviewedRun>();
        foreach (var run in found.Runs)
        {
            if (await PreviewAsync(cli, run, options.TaskType, options.Audience, options.Target) is not { } preview)
            {
                continue;
            }

            var repeatsPrivateImport = preview.Preview.Audience == "private" && imported.Find(run.Id) is not null;
            if (!repeatsPrivateImport)
            {
                previews.Add(preview);
            }
        }

        return previews;
    }

    /// <summary>Finds the newest runs that have not been imported yet.</summary>
    private static FoundRuns FindRuns(IEnumerable<FileInfo> files, ImportLog imported, int limit, CancellationToken cancellationToken)
    {
        var runs = new Dictionary<string, TranscriptRun>(StringComparer.Ordinal);
        var read = 0;
        var skipped = 0;
        var alreadyImported = 0;
        foreach (var file in files)
        {
            cancellationToken.ThrowIfCancellationRequested();

            // No run in a file is newer than the file's last write time, so older files can be skipped.
            if (runs.Count >= limit && runs.Values.OrderByDescending(run => run.At).ElementAt(limit - 1).At > file.LastWriteTimeUtc)
            {
                break;
            }

            Transcript transcript;
            try
            {
                transcript = TranscriptFolders.Read(file);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                Print.Notices($"Skipped {file.FullName}: {e.Message}");
                continue;
            }

            read++;
            skipped += transcript.SkippedLines;
            foreach (var run in transcript.Runs)
            {
                if (imported.Contains(run.Id))
                {
                    alreadyImported++;
                }
                else
                {
                    runs[run.Id] = run;
                }
            }
        }

        return new FoundRuns([.. runs.Values.OrderByDescending(run => run.At).Take(limit)], read, skipped, alreadyImported);
    }

    /// <summary>Previews the data that would be shared for a run. If the peer rejects the run, prints the error and returns null.</summary>
    private static async Task<PreviewedRun?> PreviewAsync(CommandContext cli, TranscriptRun run, string? taskType, string? audience, string? target)
    {
        taskType = taskType is null ? null : TaskTypes.Normalize(taskType);

        // The run's own folder selects the audience, so that a run from one project does not go to another project's circle.
        var folder = run.Folder is { } own && LocalUserIdentifiers.IsLocal(own) ? own : Terminal.Folder;
        var parameters = TranscriptRunConverter.ToRecordParameters(run, taskType, details: null) with { Folder = folder, Audience = target };
        try
        {
            var preview = (await cli.Api.CallAsync(parameters with { Preview = true }, cli.Token)).Preview!;
            if (audience is null && await SpansAudiencesAsync(cli, run, folder))
            {
                throw new CommandException("It spans projects with different audiences. To import it, pass --audience.", ErrorCodes.OperationDenied);
            }

            if (await IsOutsideProjectAsync(cli, preview.Audience, folder))
            {
                // An audience outside the project may not see its paths and names either.
                var identifiers = LocalUserIdentifiers.Collect(run.Locations).Concat(run.Locations);
                var details = new PersonalDataRedactor(identifiers, isPublic: preview.Audience == "public");
                parameters = TranscriptRunConverter.ToRecordParameters(run, taskType, details) with { Audience = preview.Audience };
                preview = (await cli.Api.CallAsync(parameters with { Preview = true }, cli.Token)).Preview!;
            }

            return new PreviewedRun(run.Id, parameters, preview, GitRepository.Find(parameters.Folder)?.Name);
        }
        catch (CommandException e) when (e.Code is not null)
        {
            Print.Notices($"Skipped a run: {Print.EscapeLine(e.Message)}");
            return null;
        }
    }

    private static async Task<bool> SpansAudiencesAsync(CommandContext cli, TranscriptRun run, string folder)
    {
        foreach (var other in run.CallFolders.Where(other => other != run.Folder && LocalUserIdentifiers.IsLocal(other)))
        {
            var otherAudience = await GetAudienceAsync(cli.Api, other, cli.Token);
            var ownAudience = await GetAudienceAsync(cli.Api, folder, cli.Token);
            if (otherAudience != ownAudience)
            {
                return true;
            }
        }

        return false;
    }

    private static async Task<bool> IsOutsideProjectAsync(CommandContext cli, string audience, string folder) =>
        audience switch
        {
            "private" => false,
            "public" => true,
            _ => audience != await GetAudienceAsync(cli.Api, folder, cli.Token),
        };

    private static async Task<string?> GetAudienceAsync(ApiClient client, string folder, CancellationToken cancellationToken) =>
        (await client.CallAsync(new CircleGetDefault(folder), cancellationToken)).Audience;

    private static async Task RecordAsync(CommandContext cli, IEnumerable<PreviewedRun> runs, ImportLog imported)
    {
        // Record in chronological order.
        foreach (var run in runs.Reverse())
        {
            var recorded = (await cli.Api.CallAsync(run.Parameters, cli.Token)).TrajectoryId;
            var folder = Uri.EscapeDataString(run.Parameters.Folder ?? Terminal.Folder);
            await imported.SetAsync(run.Id, run.Preview.Audience == "private" ? [run.TaskType, recorded, folder] : []);
            if (imported.Find(run.Id) is [var taskType, var privateCopy, var project])
            {
                try
                {
                    using var owner = ApiClient.ForDataDirectory(cli.Data).InProject(Uri.UnescapeDataString(project));
                    await owner.CallAsync(new LearningRetract(taskType, privateCopy), cli.Token);
                }
                catch (CommandException e) when (e.Code == ErrorCodes.NotFound)
                {
                    // The private copy was deleted or has expired.
                }
            }
        }
    }

    private static bool Confirm(IReadOnlyList<PreviewedRun> previews)
    {
        if (Terminal.IsInputRedirected)
        {
            Print.Lines("Cannot ask for confirmation because standard input is not a terminal. Pass --yes to import.");
            return false;
        }

        while (true)
        {
            Terminal.Out.Write("Import? [y/N, a: show full text] ");
            var answer = Terminal.In.ReadLine()?.Trim().ToLowerInvariant();
            if (answer is not "a")
            {
                return answer is "y" or "yes";
            }

            ImportPreview.PrintRuns(previews, Print.UnlimitedWidth);
        }
    }

    private sealed record ImportOptions(string? Path, string? TaskType, int Limit, string? Audience, bool Shares, bool SkipsConfirmation)
    {
        /// <summary>The recipients of all items, or null if each item goes to the circle of its own project.</summary>
        public string? Target => Audience ?? (Shares ? null : "private");
    }
}
