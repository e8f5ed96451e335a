using System.CommandLine;
using System.Text.Json;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using static Hyperspace.Host.Cli.Common.CommonOptions;

namespace Hyperspace.Host.Cli.Practice;

/// <summary>The <c>hyperspace practice</c> command, which runs the user's agent on tasks that a command can judge.</summary>
internal sealed class PracticeCommand
{
    private readonly Option<string> _agent = new("--agent")
    {
        Description = "A shell command that reads a prompt from stdin and prints the answer.",
        Required = true,
    };
    private readonly Option<string> _check = new("--check") { Description = "A shell command that exits with code 0 if the task is solved.", Required = true };
    private readonly Option<FileInfo?> _tasks = new("--tasks") { Description = "A file with one task per line (default: the agent proposes all tasks)." };
    private readonly Option<int> _maxRuns = CreateNumber("--max-runs", "The maximum number of runs of the agent, across interruptions.", 100, 1, 10_000);
    private readonly Option<int> _atOnce = CreateNumber("--at-once", "The maximum number of concurrent runs.", 1, 1, 32);
    private readonly Option<int> _timeout = CreateNumber("--timeout", "The time in seconds after which a run counts as failed.", 600, 1, 86_400);
    private readonly Option<int> _rounds = CreateNumber("--rounds", "The number of rounds, each with up to 32 of your tasks.", 2, 1, 100);
    private readonly Option<int> _samples = CreateNumber("--samples", "The number of attempts at each task.", 1, 1, 16);
    private readonly Option<string?> _taskType = new("--task-type")
    {
        Description = "The task type whose lessons to use and extend (default: the folder's name).",
    };
    private readonly Option<FileInfo?> _export = new("--export")
    {
        Description = "Write rollouts with ADPO advantages to a JSON Lines file for a trainer. Hyperspace changes no model weights (default: no file).",
    };

    public static Command Create() =>
        new PracticeCommand().Build(new("practice", "Run your agent on tasks in copies of this folder. It learns from a check's verdicts."));

    private static string Format(PracticeReport report)
    {
        List<string> lines = [.. report.Rounds.Select((round, i) => $"Round {i + 1}: {round.Accepted} of {round.Rated} attempts at your tasks passed.")];
        if (report.Playbook is { } playbook)
        {
            lines.Add($"Lessons: {playbook.Active} active, {playbook.Candidates} awaiting support, {playbook.Held} awaiting you.");
            lines.Add(playbook.Summary);
        }

        if (report.Playbook is { Candidates: > 0 } or { Held: > 0 })
        {
            lines.Add("To activate a lesson now, find it with 'hyperspace lessons list', and run 'hyperspace lessons approve ID'.");
        }

        return string.Join('\n', lines.Append($"Runs of the agent: {report.Runs}."));
    }

    private Command Build(Command command)
    {
        List<Option> options = [_agent, _check, _tasks, _maxRuns, _atOnce, _timeout, _rounds, _samples, _taskType, _export];
        options.ForEach(command.Add);
        return command.Runs(async cli =>
        {
            try
            {
                await RunAsync(cli);
            }
            catch (Exception e) when (e is IOException or UnauthorizedAccessException)
            {
                throw new CommandException($"{e.Message} Check the path, and that the same command is not already running.");
            }
            catch (OperationCanceledException) when (cli.Token.IsCancellationRequested)
            {
                throw new CommandException("The session was interrupted. To resume, repeat the command.");
            }
        });
    }

    private async Task RunAsync(CommandContext cli)
    {
        if (ApiClient.User == CallerKind.CodingAgent)
        {
            throw new CommandException("A model cannot start a practice session, because its check rates runs as a reviewer. Ask the user to run it.");
        }

        var data = Path.TrimEndingDirectorySeparator(cli.Data);
        var tasksPath = cli.Get(_tasks)?.FullName;
        var exportPath = cli.Get(_export)?.FullName;
        var folder = new HyperspaceClientOptions().Folder
            ?? throw CommandException.Usage("This folder contains all of your files. Run the command in a project.");
        if (exportPath is not null && exportPath == tasksPath)
        {
            throw CommandException.Usage("--export would overwrite the --tasks file. Choose another file.");
        }

        var tasks = tasksPath is null ? [] : PracticeTask.ReadFile(tasksPath);
        var taskType = cli.Get(_taskType) ?? Path.GetFileName(folder);
        var timeout = TimeSpan.FromSeconds(cli.Get(_timeout));
        var agent = new PracticeAgent(cli.Get(_agent)!, cli.Get(_check)!, folder, [data, tasksPath, exportPath], timeout);

        // A model writes the lessons, so they must not be signed as a person's.
        ApiClient.UseProject(cli.Get(CommonOptions.Circle), ApiClient.User == CallerKind.Person ? CallerKind.Program : null);
        using var api = ApiClient.ForDataDirectory(data, Timeout.InfiniteTimeSpan);

        // The worker would wait indefinitely for a peer that is not running.
        await api.CallAsync(new NodeInfo(), cli.Token);
        var session = new PracticeSession(api, agent, cli.Get(_maxRuns), cli.Get(_atOnce));
        object?[] sessionInputs = [tasks, taskType, cli.Get(CommonOptions.Circle)];
        await session.ServeAsync(data, sessionInputs, async () =>
        {
            await using var export = exportPath is null ? TextWriter.Null : File.CreateText(exportPath);
            var loop = new PracticeLoop(api, session, agent, taskType, export, cli.Token);
            var report = await loop.PracticeAsync(tasks, cli.Get(_rounds), cli.Get(_samples));
            await cli.ReportAsync(report, Format(report));
        });
    }
}
