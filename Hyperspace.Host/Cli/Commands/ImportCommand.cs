using System.CommandLine;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Access;
using Hyperspace.Actors.Guard;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tasks;
using Hyperspace.Host.Api;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Cli.Transcripts;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>The <c>hyperspace learn import</c> command, which extracts runs from agent transcripts and records them after the user confirms.</summary>
internal static class ImportCommand
{
    private const int PreviewLength = 120;
    private const int MaxRuns = 200;

    public static Command Create()
    {
        var from = new Option<string?>("--from")
        {
            Description =
                "The source of the runs: an agent's transcript, a JSON file of OTLP traces, or a folder of such files (default: the transcripts of "
                + "Claude Code and Codex).",
        };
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
        var yes = new Option<bool>("--yes", "-y") { Description = "Record the runs without asking for confirmation." };
        var audience = LearningCommands.CreateAudienceOption();
        audience.Description = "The recipients: private, public or a circle's name (default: the circle of each run's folder, or private if there is none).";
        var import = new Command("import", "Import runs from other agents' transcripts. Previews the data to be shared and asks for confirmation.")
        {
            from,
            taskType,
            limit,
            audience,
            yes,
        }.WithHandler(
            async (parsed, cancellationToken) =>
            {
                var data = parsed.GetValue(CommonOptions.Data)!.FullName;
                using var client = ApiClient.ForDataDirectory(data);
                var imported = new ImportedRuns(data);
                var home = Environment.GetFolderPath(Environment.SpecialFolder.UserProfile);
                var folders = TranscriptFolders.GetDefaults(home, Environment.GetEnvironmentVariable);
                FoundRuns found;
                var previews = new List<PreviewedRun>();
                using (ProgressIndicator.Start("Reading transcripts"))
                {
                    found = FindRuns(TranscriptFolders.Find(parsed.GetValue(from), folders), imported, parsed.GetValue(limit), cancellationToken);
                    foreach (var run in found.Runs)
                    {
                        if (await PreviewAsync(client, run, parsed.GetValue(taskType), parsed.GetValue(audience), cancellationToken) is { } preview)
                        {
                            previews.Add(preview);
                        }
                    }
                }

                var json = parsed.GetValue(CommonOptions.Json);
                if (!json)
                {
                    ImportPreview.PrintRuns(previews, PreviewLength);
                    ImportPreview.PrintSummary(previews, found);
                }

                var isConfirmed = previews.Count > 0 && (parsed.GetValue(yes) || (!json && Confirm(previews)));
                if (isConfirmed)
                {
                    using var waiting = ProgressIndicator.Start($"Learning from {previews.Count} runs");
                    await RecordAsync(client, previews, imported, cancellationToken);
                }

                if (json)
                {
                    Console.Out.WriteLine(ImportPreview.ToJson(previews, found, isConfirmed).ToJsonString(JsonText.Plain));
                }
                else if (isConfirmed)
                {
                    var taskTypes = previews.Select(run => run.TaskType).Distinct(StringComparer.Ordinal);
                    Console.Out.WriteLine(
                        $"Recorded {previews.Count} runs. To see what was learned, run "
                            + $"{string.Join(", ", taskTypes.Select(type => $"'hyperspace lessons list --tag {type}'"))}."
                    );
                }
                else if (previews.Count > 0)
                {
                    Console.Out.WriteLine("Nothing was recorded.");
                }
                else if (found.Files == 0)
                {
                    var searched = parsed.GetValue(from) ?? string.Join(", ", folders);
                    Console.Out.WriteLine($"No transcripts found in {searched}. Specify transcripts with --from.");
                }

                return 0;
            }
        );
        return new Command("learn", "Learn from other agents' past runs.") { import };
    }

    /// <summary>Finds the newest runs that have not been imported yet.</summary>
    private static FoundRuns FindRuns(IEnumerable<FileInfo> files, ImportedRuns imported, int limit, CancellationToken cancellationToken)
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
        CancellationToken cancellationToken
    )
    {
        taskType = taskType is null ? null : TaskTypes.Normalize(taskType);
        var parameters = TranscriptRunConverter.ToRecordParameters(run, taskType, details: null);

        // The run's own folder selects the audience, so that a run from one project does not go to another project's circle.
        parameters["folder"] = run.Folder is { } folder && LocalUserIdentifiers.IsLocal(folder) ? folder : null;
        parameters.WithAudience(audience)["privateTaskType"] = true;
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

            if (!await CanNameProjectAsync(client, (string)parameters["folder"]!, (string)preview["audience"]!, cancellationToken))
            {
                // An audience outside the project may not see its paths and names either.
                var details = new PersonalDataRedactor(
                    LocalUserIdentifiers.Collect(run.Locations).Concat(run.Locations),
                    (string?)preview["audience"] == "public"
                );
                parameters = TranscriptRunConverter.ToRecordParameters(run, taskType, details);
                parameters["privateTaskType"] = true;
                parameters["audience"] = preview["audience"]!.DeepClone();
                preview = (await client.CallAsync("selfImproving.preview", (JsonObject)parameters.DeepClone(), cancellationToken))!.AsObject();
            }

            var lessons = RunLessons.Extract([.. preview["run"]!["steps"]!.AsArray().Select(step => step!)]);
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

    private static async Task RecordAsync(ApiClient client, IEnumerable<PreviewedRun> runs, ImportedRuns imported, CancellationToken cancellationToken)
    {
        // Record in chronological order.
        foreach (var run in runs.Reverse())
        {
            var recorded = (await client.CallAsync("selfImproving.recordTrajectory", (JsonObject)run.Parameters.DeepClone(), cancellationToken))![
                "trajectoryId"
            ]!;
            await imported.AddAsync(run.Id);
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
            Console.Out.WriteLine("Cannot ask for confirmation because standard input is not a terminal. Pass --yes to record the runs.");
            return false;
        }

        while (true)
        {
            Console.Out.Write("Record these runs? [y/N, a: show full text] ");
            var answer = Console.In.ReadLine()?.Trim().ToLowerInvariant();
            if (answer is not "a")
            {
                return answer is "y" or "yes";
            }

            ImportPreview.PrintRuns(previews, Print.UnlimitedWidth);
        }
    }
}
