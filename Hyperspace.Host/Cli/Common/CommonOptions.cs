using System.CommandLine;
using System.CommandLine.Parsing;
using System.Reflection;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>
/// The options that all commands share, and helper methods that set a command's handler. Exit codes are 0 for success, 1 for a failure and 2 for a usage error.
/// </summary>
internal static class CommonOptions
{
    private const string DefaultProgressMessage = "Waiting for the peer";

    public static Option<DirectoryInfo> Data { get; } =
        new("--data")
        {
            Description = "The peer's data directory. [env: HYPERSPACE_DATA]",
            DefaultValueFactory = _ => new DirectoryInfo(PeerLocation.DefaultDataDirectory),
            CustomParser = ParseDirectory,
            Recursive = true,
        };

    public static Option<string?> Circle { get; } =
        new("--circle") { Description = "Use a circle, 'private' or 'all' (default: the current project's circle).", Recursive = true };

    public static Option<bool> Json { get; } = new("--json") { Description = "Print JSON instead of human-readable text.", Recursive = true };

    /// <summary>Sets a command's handler. A <see cref="CommandException"/> from the handler is printed as an error message and sets the exit code.</summary>
    public static Command WithHandler(this Command command, Func<ParseResult, CancellationToken, Task<int>> action)
    {
        command.SetAction(
            async (parsed, cancellationToken) =>
            {
                // Yield first. If a signal arrives before the handler's first await, System.CommandLine aborts the handler instead of canceling it.
                await Task.Yield();
                try
                {
                    return await action(parsed, cancellationToken);
                }
                catch (CommandException e)
                {
                    return ReportFailure(parsed, e, parsed.GetValue(Json));
                }
                catch (Exception e) when (e is IOException or UnauthorizedAccessException)
                {
                    return ReportFailure(parsed, new CommandException($"{e.Message} Check the path and its permissions."), parsed.GetValue(Json));
                }
                catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
                {
                    return ReportFailure(parsed, new CommandException("The command was canceled before it completed."), parsed.GetValue(Json));
                }
            }
        );
        return command;
    }

    /// <summary>Sets a command's handler to call the running peer and print the result.</summary>
    /// <param name="command">The command to configure.</param>
    /// <param name="call">A function that makes the API call.</param>
    /// <param name="print">An action that prints the result as human-readable text.</param>
    /// <param name="exitCode">A function that maps the result to an exit code, or null to always exit with code 0.</param>
    /// <param name="progressMessage">The progress message to show while a slow call is in flight.</param>
    public static Command WithApiCall(
        this Command command,
        Func<ParseResult, ApiClient, CancellationToken, Task<JsonNode?>> call,
        Action<JsonNode?> print,
        Func<JsonNode?, int>? exitCode = null,
        string progressMessage = DefaultProgressMessage
    ) => command.WithApiCall(call, (_, result) => print(result), exitCode, progressMessage);

    /// <summary>
    /// Sets a command's handler to call the running peer and print the result. Use this overload when the output depends on the parsed options.
    /// </summary>
    public static Command WithApiCall(
        this Command command,
        Func<ParseResult, ApiClient, CancellationToken, Task<JsonNode?>> call,
        Action<ParseResult, JsonNode?> print,
        Func<JsonNode?, int>? exitCode = null,
        string progressMessage = DefaultProgressMessage
    ) =>
        command.WithHandler(
            async (parsed, cancellationToken) =>
            {
                using var client = ApiClient.ForDataDirectory(parsed.GetValue(Data)!.FullName);
                JsonNode? result;
                using (ProgressIndicator.Start(progressMessage))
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
                    await PeerNames.PrintAsync(client, result, () => print(parsed, result), cancellationToken);
                }

                return code;
            }
        );

    /// <summary>Sets a handler that sends one typed request, and prints its result as text, or as JSON under <c>--json</c>.</summary>
    public static Command WithRequest<T>(
        this Command command,
        Func<ParseResult, IRequest<T>> create,
        Func<ParseResult, T, string> format,
        Func<ApiClient, CancellationToken, Task>? before = null
    ) =>
        command.WithApiCall(
            async (parsed, client, ct) =>
            {
                await (before?.Invoke(client, ct) ?? Task.CompletedTask);
                object request = create(parsed);
                var method = request.GetType().GetCustomAttribute<MethodAttribute>()!.Name;
                return await client.CallAsync(method, JsonSerializer.SerializeToNode(request, ApiJson.Options)!.AsObject(), ct);
            },
            (parsed, result) => Console.Out.WriteLine(format(parsed, result.Deserialize<T>(ApiJson.Options)!))
        );

    /// <summary>Sets a command's handler to call the running peer and print a typed result. No progress is shown, so the call may prompt.</summary>
    public static Command WithTypedCall<T>(this Command command, Func<ParseResult, ApiClient, CancellationToken, Task<T>> call, Func<T, string> format) =>
        command.WithHandler(
            async (parsed, cancellationToken) =>
            {
                using var client = ApiClient.ForDataDirectory(parsed.GetValue(Data)!.FullName);
                var result = await call(parsed, client, cancellationToken);
                var json = JsonSerializer.SerializeToNode(result, ApiJson.Options)!;
                await (
                    parsed.GetValue(Json)
                        ? Console.Out.WriteLineAsync(json.ToJsonString(JsonText.Plain))
                        : PeerNames.PrintAsync(client, json, () => Print.Lines(format(result)), cancellationToken)
                );
                return 0;
            }
        );

    /// <summary>Prints a failure as JSON on stdout or as text on stderr, and returns the failure's exit code.</summary>
    public static int ReportFailure(ParseResult parsed, CommandException failure, bool json)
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
            // Only the peer's errors use the API's names.
            var error = $"{failure.Code ?? "Error"}: {failure.Message}";
            Console.Error.WriteLine(failure.JsonRpcCode is null ? Print.EscapeLine(error) : CliErrorTranslator.FormatError(parsed, error));
        }

        return failure.ExitCode;
    }

    /// <summary>Parses a directory argument. Rejects an empty string, which usually comes from an unset shell variable.</summary>
    public static DirectoryInfo? ParseDirectory(ArgumentResult argument)
    {
        if (argument.Tokens[0].Value is { Length: > 0 } name)
        {
            return new DirectoryInfo(name);
        }

        argument.AddError("The folder path is empty. Check for an unset shell variable.");
        return null;
    }
}
