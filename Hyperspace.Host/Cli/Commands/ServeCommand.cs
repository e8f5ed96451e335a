using System.CommandLine;
using System.Diagnostics;
using System.Text;
using System.Text.Json.Nodes;
using System.Text.Unicode;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Host.Endpoints.Hooks;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>
/// The <c>hyperspace task serve</c> command, which executes tasks with an external program. The program reads the task as one line of JSON from stdin and
/// writes the result to stdout. If the exit code is not zero, the task fails. The peer treats the end of stderr like a handler's
/// exception. The program shares this command's stderr.
/// </summary>
internal static class ServeCommand
{
    public static Command Create()
    {
        var program = new Argument<string[]>("PROGRAM")
        {
            Description = "The program to run for each task, followed by its arguments. Put -- before the program.",
            Arity = ArgumentArity.OneOrMore,
        };
        program.Validators.Add(result =>
        {
            // Fail now. Otherwise every incoming task would fail.
            if (result.Tokens.FirstOrDefault()?.Value is { } name && Programs.Find(name) is null && !File.Exists(name))
            {
                result.AddError(
                    $"Program '{name}' not found. Pass the program and each of its arguments separately after --, for example: hyperspace task serve "
                        + $"research -- python3 agent.py"
                );
            }
        });

        var noSandbox = new Option<bool>("--no-sandbox") { Description = "Accept that the program runs without a sandbox. Required with --audience public." };
        var command = new ApiCommand<RecursiveServe>("serve", "Serve tasks from other agents by running a program for each task.") { noSandbox }
            .Argument(r => r.TaskType, "TYPE")
            .With(r => r.Price, r => r.Description, r => r.AtOnce, r => r.Audience)
            .Option(r => r.ShareLessons, help: "Give every caller's tasks your lessons. An answer can repeat them to a stranger.");
        command.Add(program);
        return command.Runs(ServeAsync);

        Task ServeAsync(CommandContext cli, RecursiveServe request)
        {
            if (request.Audience == "public" && !cli.Get(noSandbox))
            {
                throw CommandException.Usage(
                    "A worker has no sandbox, so strangers' tasks could use your files, credentials and network. Pass --no-sandbox to publish it."
                );
            }

            var worker = new TaskWorker(cli.Data, request, (task, ct) => RunProgramAsync(task, cli.Get(program), cli.Data, ct), Terminal.Error);
            return worker.RunAsync(cli.Token);
        }
    }

    private static async Task<(JsonNode? Output, string? Error)> RunProgramAsync(
        AssignedTask task,
        string[] program,
        string dataDirectory,
        CancellationToken cancellationToken
    )
    {
        using var files = new TaskFolder(dataDirectory);
        var start = new ProcessStartInfo(program[0], program[1..])
        {
            RedirectStandardError = true,
            Environment =
            {
                ["HYPERSPACE_SESSION"] = task.SessionId,
                ["HYPERSPACE_FILES"] = files.Folder,
                ["HYPERSPACE_LESSONS"] = string.Join('\n', task.Lessons ?? []),
                [HyperspaceClientOptions.OnBehalfOfVariable] = task.OnBehalfOf,
                ["HYPERSPACE_HOOKS"] = HookCommand.AddCaller(Terminal.GetVariable("HYPERSPACE_HOOKS"), task.OnBehalfOf),
            },
        };
        ProgramResult run;
        try
        {
            run = await ChildProgram.RunAsync(start, await files.DownloadAsync(task, cancellationToken), cancellationToken);
        }
        catch (System.ComponentModel.Win32Exception e)
        {
            // The exception message reveals details of this machine, so print it locally and do not return it to the caller.
            await Terminal.Error.WriteLineAsync(Print.EscapeLine(e.Message));
            return (null, "The agent's program could not be started.");
        }

        var result = run.Output is null ? null : Values.JsonOrText(run.Text);
        if (result is null || Encoding.UTF8.GetByteCount(result.ToJsonString(JsonText.Plain)) > ChildProgram.MaxOutputBytes)
        {
            return (
                result,
                ErrorText.Format(ErrorCodes.TooLarge, "The program's output exceeds about 4 MB. Request less data, or have the worker return a link.")
            );
        }

        if (run.ExitCode != 0)
        {
            throw new ProgramFailedException(run);
        }

        if (!Utf8.IsValid(run.Output))
        {
            return (result, "The program's output is not valid UTF-8. The program must print UTF-8 text, and return binary data as a file.");
        }

        return (result, await files.UploadAsync(result, cancellationToken));
    }
}
