using System.CommandLine;
using System.CommandLine.Parsing;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>Options that every verb has, and how a verb ends: 0 done, 1 failed, 2 wrong usage.</summary>
internal static class CommonOptions
{
    private const string AtWork = "The peer is at work";

    public static Option<DirectoryInfo> Data { get; } =
        new("--data")
        {
            Description = "The peer's data directory (environment: HYPERSPACE_DATA; default ~/.hyperspace).",
            DefaultValueFactory = _ => new DirectoryInfo(PeerLocation.DefaultDataDirectory),
            CustomParser = Folder,
            Recursive = true,
        };

    public static Option<bool> Json { get; } = new("--json") { Description = "Print JSON instead of text for people.", Recursive = true };

    /// <summary>Sets what a verb does, and turns a <see cref="CommandException"/> into one sentence on stderr and exit code 1.</summary>
    public static Command Does(this Command command, Func<ParseResult, CancellationToken, Task<int>> action)
    {
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                // The parser cuts an action off, as the signal would, that has not come to its first wait when the signal comes.
                await Task.Yield();
                try
                {
                    return await action(parsed, cancellationToken);
                }
                catch (CommandException e)
                {
                    return Fail(e, parsed.GetValue(Json));
                }
                catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
                {
                    return Fail(new CommandException("Stopped before it was done."), parsed.GetValue(Json));
                }
            }
        );
        return command;
    }

    /// <summary>A verb that asks a running peer and prints what it says.</summary>
    /// <param name="command">The verb.</param>
    /// <param name="call">Asks.</param>
    /// <param name="print">Prints the answer for people.</param>
    /// <param name="exitCode">Tells a good answer (0) from a bad one; all are good unless given.</param>
    /// <param name="waiting">What is told of an answer that takes long.</param>
    public static Command Asks(
        this Command command,
        Func<ParseResult, ApiClient, CancellationToken, Task<JsonNode?>> call,
        Action<JsonNode?> print,
        Func<JsonNode?, int>? exitCode = null,
        string waiting = AtWork
    ) => command.Asks(call, (_, result) => print(result), exitCode, waiting);

    /// <inheritdoc cref="Asks(Command, Func{ParseResult, ApiClient, CancellationToken, Task{JsonNode?}}, Action{JsonNode?}, Func{JsonNode?, int}?, string)"/>
    public static Command Asks(
        this Command command,
        Func<ParseResult, ApiClient, CancellationToken, Task<JsonNode?>> call,
        Action<ParseResult, JsonNode?> print,
        Func<JsonNode?, int>? exitCode = null,
        string waiting = AtWork
    ) =>
        command.Does(
            async (parsed, cancellationToken) =>
            {
                using var client = ApiClient.ForDataDirectory(parsed.GetValue(Data)!.FullName);
                JsonNode? result;
                using (Waiting.For(waiting))
                {
                    result = await call(parsed, client, cancellationToken);
                }

                var code = exitCode?.Invoke(result) ?? 0;
                if (parsed.GetValue(Json))
                {
                    Console.Out.WriteLine(result?.ToJsonString(JsonText.Plain) ?? "null");
                }
                else
                {
                    print(parsed, result);
                }

                return code;
            }
        );

    /// <summary>Tells a failure, as JSON on stdout or as a sentence on stderr, and gives its exit code.</summary>
    public static int Fail(CommandException failure, bool json)
    {
        if (json)
        {
            Console.Out.WriteLine(
                new JsonObject
                {
                    ["error"] = new JsonObject { ["code"] = failure.Code, ["message"] = failure.Message },
                }.ToJsonString(JsonText.Plain)
            );
        }
        else
        {
            Console.Error.WriteLine($"{failure.Code ?? "Error"}: {Print.OnOneLine(failure.Message)}");
        }

        return failure.ExitCode;
    }

    /// <summary>Reads a folder's name; an empty one, as of a variable that is not set, is none.</summary>
    public static DirectoryInfo? Folder(ArgumentResult argument)
    {
        if (argument.Tokens[0].Value is { Length: > 0 } name)
        {
            return new DirectoryInfo(name);
        }

        argument.AddError("The name of the folder is empty; is a variable not set?");
        return null;
    }
}
