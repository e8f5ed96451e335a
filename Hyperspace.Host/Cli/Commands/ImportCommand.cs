using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Guard;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Transcripts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace learn import</c> command, which imports instruction files and transcripts after the user confirms.</summary>
internal static class ImportCommand
{
    private const int PreviewLength = 120;
    private const int MaxRuns = 200;

    public static Command Create()
    {
        var from = new Option<string?>("--from") { Description = "The same as FILE." };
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
        var limit = new Option<int>("--limit")
        {
            Description = $"The maximum number of runs to import, newest first (1 to {MaxRuns}).",
            DefaultValueFactory = _ => 20,
        };
        limit.Validators.Add(r =>
        {
            if (r.GetValueOrDefault<int>() is < 1 or > MaxRuns)
            {
                r.AddError($"--limit: expected a number from 1 to {MaxRuns}.");
            }
        });
        var yes = new Option<bool>("--yes", "-y") { Description = "Import without asking for confirmation." };
        var audience = LearningCommands.CreateAudienceOption();
        audience.Description = "The recipients: private, public or a circle's name (default: private).";
        var import = new Command("import", "Import lessons from instruction files, and runs from transcripts. Shows a preview and asks for confirmation.")
        {
            file,
            from,
            taskType,
            limit,
            share,
            audience,
            yes,
        }.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var data = parsed.GetValue(CommonOptions.Data)!.FullName;
                using var client = ApiClient.ForDataDirectory(data);
                var path = parsed.GetValue(file) ?? parsed.GetValue(from);
                var target = parsed.GetValue(audience) ?? (parsed.GetValue(share) ? null : "private");
                if (target != "private" && ApiClient.IsAgentShell)
                {
                    throw new CommandException(
                        "Only a person can share an import. Import privately, or ask the user to run this in their own terminal.",
                        ErrorCodes.OperationDenied
                    );
                }

                var imported = new ImportLog(data, isSharing: target != "private");
                var instructions = await InstructionImport.PlanAsync(data, imported, path, target, cancellationToken);
                var home = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);
                var folders = TranscriptFolders.GetDefaults(home, Environment.GetEnvironmentVariable);
                FoundRuns found;
                var previews = new List<PreviewedRun>();
                using (ProgressIndicator.Start("Reading transcripts"))
                {
                    found = FindRuns(TranscriptFolders.Find(path, folders), imported, parsed.GetValue(limit), cancellationToken);
                    foreach (var run in found.Runs)
                    {
                        if (
                            await PreviewAsync(client, run, parsed.GetValue(taskType), parsed.GetValue(audience), target, cancellationToken) is { } preview
                            && !((string?)preview.Preview["audience"] == "private" && imported.Find(run.Id) is not null)
                        )
                        {
                            previews.Add(preview);
                        }
                    }
                }

                var json = parsed.GetValue(CommonOptions.Json);
                if (!json)
                {
                    instructions.ForEach(project => project.PrintPreview());
                    ImportPreview.PrintRuns(previews, PreviewLength);
                    ImportPreview.PrintSummary(previews, found);
                }

                var (added, removed) = (instructions.Sum(project => project.Added.Count), instructions.Sum(project => project.Removed.Count));
                var hasChanges = previews.Count + added + removed > 0;
                var isConfirmed = hasChanges && (parsed.GetValue(yes) || (!json && Confirm(previews)));
                if (isConfirmed)
                {
                    using var waiting = ProgressIndicator.Start("Importing");
                    foreach (var project in instructions)
                    {
                        added -= await project.ApplyAsync(data, imported, cancellationToken);
                    }

                    await RecordAsync(client, data, previews, imported, cancellationToken);
                }

                if (json)
                {
                    Console.Out.WriteLine(ImportPreview.ToJson(previews, found, instructions, isConfirmed).ToJsonString(JsonText.Plain));
                }
                else if (isConfirmed)
                {
                    Console.Out.WriteLine(
                        $"Recorded {previews.Count} runs. Added {added} lessons from instruction files and removed {removed}. See 'hyperspace lessons list'."
                    );
                    Console.Out.Write(target == "private" ? "The additions are private. To send them to your team, repeat the command with --share.\n" : "");
                }
                else if (hasChanges)
                {
                    Console.Out.WriteLine("Nothing was recorded.");
                }
                else if (found.Files + instructions.Count == 0)
                {
                    var searched = path ?? string.Join(", ", folders);
                    Console.Out.WriteLine($"No instruction files or transcripts found in {searched}. Pass a file or folder.");
                }

                return 0;
            }
        );
        return new Command("learn", "Learn from instruction files and other agents' past runs.") { import };
    }

    /// <summary>Finds the newest runs that have not been imported yet.</summary>
    private static FoundRuns FindRuns(IEnumerable<FileInfo> files, ImportLog imported, int limit, CancellationToken cancellationToken)
    {
        var runs = new Dictionary<string, TranscriptRun>(StringComparer.Ordinal);
        var (read, skipped, alreadyImported) = (0, 0, 0);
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
                Console.Error.WriteLine($"Skipped {file.FullName}: {e.Message}");
                continue;
            }

            (read, skipped) = (read + 1, skipped + transcript.SkippedLines);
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
    private static async Task<PreviewedRun?> PreviewAsync(
        ApiClient client,
        TranscriptRun run,
        string? taskType,
        string? audience,
        string? target,
        CancellationToken cancellationToken
    )
    {
        taskType = taskType is null ? null : TaskTypes.Normalize(taskType);
        var parameters = TranscriptRunConverter.ToRecordParameters(run, taskType, details: null);

        // The run's own folder selects the audience, so that a run from one project does not go to another project's circle.
        parameters["folder"] = run.Folder is { } folder && LocalUserIdentifiers.IsLocal(folder) ? folder : null;
        parameters.WithAudience(target)["privateTaskType"] = true;
        try
        {
            var preview = (await client.CallAsync("selfImproving.preview", (JsonObject)parameters.DeepClone(), cancellationToken))!.AsObject();
            foreach (var other in run.CallFolders.Where(other => audience is null && other != run.Folder && LocalUserIdentifiers.IsLocal(other)))
            {
                if (
                    await GetAudienceAsync(client, other, cancellationToken) != await GetAudienceAsync(client, (string)parameters["folder"]!, cancellationToken)
                )
                {
                    throw new CommandException("It spans projects with different audiences. To import it, pass --audience.", ErrorCodes.OperationDenied);
                }
            }

            PersonalDataRedactor? details = null;
            if (!await CanNameProjectAsync(client, (string)parameters["folder"]!, (string)preview["audience"]!, cancellationToken))
            {
                // An audience outside the project may not see its paths and names either.
                details = new PersonalDataRedactor(LocalUserIdentifiers.Collect(run.Locations).Concat(run.Locations), (string?)preview["audience"] == "public");
                parameters = TranscriptRunConverter.ToRecordParameters(run, taskType, details);
                parameters["privateTaskType"] = true;
                parameters["audience"] = preview["audience"]!.DeepClone();
                preview = (await client.CallAsync("selfImproving.preview", (JsonObject)parameters.DeepClone(), cancellationToken))!.AsObject();
            }

            var lessons = TranscriptRunConverter.ToLessons(run, details);
            return new PreviewedRun(run.Id, parameters, preview, lessons, GitRepository.Find((string?)parameters["folder"])?.Name);
        }
        catch (CommandException e) when (e.Code is not null)
        {
            await Console.Error.WriteLineAsync($"Skipped a run: {Print.EscapeLine(e.Message)}");
            return null;
        }
    }

    /// <summary>
    /// Returns whether the name of a folder's repository may be shared with an audience. Only the private audience and the folder's default circle may
    /// receive the name.
    /// </summary>
    private static async Task<bool> CanNameProjectAsync(ApiClient client, string folder, string audience, CancellationToken cancellationToken) =>
        audience switch
        {
            "private" => true,
            "public" => false,
            _ => audience == await GetAudienceAsync(client, folder, cancellationToken),
        };

    private static async Task<string?> GetAudienceAsync(ApiClient client, string folder, CancellationToken cancellationToken) =>
        (string?)(await client.CallAsync("circle.getDefault", new JsonObject { ["folder"] = folder }, cancellationToken))!["audience"];

    private static async Task RecordAsync(
        ApiClient client,
        string data,
        IEnumerable<PreviewedRun> runs,
        ImportLog imported,
        CancellationToken cancellationToken
    )
    {
        // Record in chronological order.
        foreach (var run in runs.Reverse())
        {
            var recorded = (await client.CallAsync("selfImproving.recordTrajectory", (JsonObject)run.Parameters.DeepClone(), cancellationToken))![
                "trajectoryId"
            ]!;
            var folder = Uri.EscapeDataString((string?)run.Parameters["folder"] ?? Environment.CurrentDirectory);
            await imported.SetAsync(run.Id, (string?)run.Preview["audience"] == "private" ? [run.TaskType, (string)recorded!, folder] : []);
            if (imported.Find(run.Id) is [var taskType, var privateCopy, var project])
            {
                try
                {
                    using var owner = ApiClient.ForDataDirectory(data).InProject(Uri.UnescapeDataString(project));
                    await owner.CallAsync(new LearningRetract(taskType, privateCopy), cancellationToken);
                }
                catch (CommandException e) when (e.Code == ErrorCodes.NotFound)
                {
                    // The private copy was deleted or has expired.
                }
            }

            if (run.Lessons.Count > 0)
            {
                var reflection = new JsonObject
                {
                    ["taskType"] = run.TaskType,
                    ["execution"] = recorded.DeepClone(),
                    ["outcome"] = "success",
                    ["audience"] = run.Preview["audience"]!.DeepClone(),
                    ["folder"] = run.Parameters["folder"]?.DeepClone(),
                    ["insights"] = new JsonArray([.. run.Lessons.Select(lesson => (JsonNode?)lesson)]),
                };
                await client.CallAsync("learning.reflect", reflection, cancellationToken);
            }
        }
    }

    private static bool Confirm(IReadOnlyList<PreviewedRun> previews)
    {
        if (Console.IsInputRedirected)
        {
            Console.Out.WriteLine("Cannot ask for confirmation because standard input is not a terminal. Pass --yes to import.");
            return false;
        }

        while (true)
        {
            Console.Out.Write("Import? [y/N, a: show full text] ");
            var answer = Console.In.ReadLine()?.Trim().ToLowerInvariant();
            if (answer is not "a")
            {
                return answer is "y" or "yes";
            }

            ImportPreview.PrintRuns(previews, Print.UnlimitedWidth);
        }
    }
}
