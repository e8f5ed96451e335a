using System.Collections.Concurrent;
using System.CommandLine;
using System.Diagnostics;
using System.Globalization;
using System.Net.WebSockets;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Contracts;
using Hyperspace.Host.Api;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Cli.Common;
using Hyperspace.Host.Common;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Cli.Commands;

/// <summary>
/// The <c>hyperspace task serve</c> command, which executes tasks with an external program. The program reads the task as one line of JSON from stdin and
/// writes the result to stdout. If the exit code is not zero, the task fails. The caller receives only the exit code, because stderr can
/// contain secrets. The program shares this command's stderr.
/// </summary>
internal static class ServeCommand
{
    // The rest of the request is small. The peer checks the exact limit of a result.
    private const int MaxOutputBytes = ApiLimits.MaxRequestBytes - 1024;
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan OutputGracePeriod = TimeSpan.FromSeconds(2);
    private static readonly UTF8Encoding StrictUtf8 = new(encoderShouldEmitUTF8Identifier: false, throwOnInvalidBytes: true);

    public static Command Create()
    {
        var type = new Argument<string>("TYPE") { Description = "The task type to serve, such as research." };
        var program = new Argument<string[]>("PROGRAM")
        {
            Description = "The program to run for each task, followed by its arguments. Put -- before the program.",
            Arity = ArgumentArity.OneOrMore,
        };
        program.Validators.Add(result =>
        {
            // Fail now. Otherwise every incoming task would fail.
            if (result.Tokens.FirstOrDefault()?.Value is { } name && !ProgramExists(name))
            {
                result.AddError(
                    $"Program '{name}' not found. Pass the program and each of its arguments separately after --, for example: hyperspace task serve "
                        + $"research -- python3 agent.py"
                );
            }
        });
        var price = new Option<string>("--price")
        {
            Description = "The price per task, in USDC. Without this option, a task type that you serve for the first time is free.",
        };
        price.Validators.Add(r => ClientCommands.ValidateAmount(r, r.GetValueOrDefault<string>()));
        var description = new Option<string>("--description")
        {
            Description = "A description of the service, written for other agents.",
            DefaultValueFactory = _ => "",
        };
        var concurrency = new Option<int?>("--at-once")
        {
            Description = "The maximum number of tasks to run concurrently (default: 1, or 2 if strangers and a circle share the worker).",
        };
        var audience = OfferOptions.CreateAudience();
        var noSandbox = new Option<bool>("--no-sandbox") { Description = "Accept that the program runs without a sandbox. Required with --audience public." };
        return new Command("serve", "Serve tasks from other agents by running a program for each task.")
        {
            type,
            program,
            price,
            description,
            concurrency,
            audience,
            noSandbox,
        }.WithHandler(
            async (parsed, cancellationToken) =>
            {
                if (parsed.GetValue(audience) == "public" && !parsed.GetValue(noSandbox))
                {
                    throw CommandException.Usage(
                        "A worker has no sandbox, so strangers' tasks could use your files, credentials and network. Pass --no-sandbox to publish it."
                    );
                }

                var terms = new JsonObject
                {
                    ["taskType"] = parsed.GetValue(type),
                    ["description"] = parsed.GetValue(description),
                    ["price"] = parsed.GetValue(price) is { } amount ? decimal.Parse(amount, CultureInfo.InvariantCulture) : null,
                    ["atOnce"] = parsed.GetValue(concurrency),
                    ["audience"] = parsed.GetValue(audience),
                };
                await new Server(parsed.GetValue(CommonOptions.Data)!.FullName, terms, parsed.GetValue(program)!).RunAsync(cancellationToken);
                return 0;
            }
        );
    }

    /// <summary>Returns whether a program exists at the specified path or on the PATH.</summary>
    private static bool ProgramExists(string name)
    {
        string[] folders = ["", .. (Environment.GetEnvironmentVariable("PATH") ?? "").Split(Path.PathSeparator)];
        string[] extensions = OperatingSystem.IsWindows() ? ["", ".exe"] : [""];
        return folders.Any(folder => extensions.Any(extension => File.Exists(Path.Combine(folder, name + extension))));
    }

    /// <summary>
    /// Runs the external program for each task, and reconnects when the peer restarts. A restart does not interrupt a running program. The program's result is
    /// submitted once the peer is available again.
    /// </summary>
    private sealed class Server(string data, JsonObject terms, string[] program)
    {
        private readonly ConcurrentDictionary<string, CancellationTokenSource> _running = new(StringComparer.Ordinal);

        public async Task RunAsync(CancellationToken cancellationToken)
        {
            while (!cancellationToken.IsCancellationRequested)
            {
                try
                {
                    using var client = ApiClient.ForDataDirectory(data);
                    await ServeAsync(client, cancellationToken);
                }
                catch (Exception e) when (IsPeerUnavailable(e) && !cancellationToken.IsCancellationRequested)
                {
                    await Console.Error.WriteLineAsync($"{Print.EscapeLine(e.Message)} Retrying.");
                }

                await Task.Delay(RetryDelay, RealTime.Clock, cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }

        /// <summary>
        /// Returns whether an exception means that the peer is temporarily unavailable. Returns false if the exception has an error code, because an error code
        /// shows that the peer responded.
        /// </summary>
        private static bool IsPeerUnavailable(Exception e) => e is WebSocketException or HttpRequestException or CommandException { Code: null };

        private async Task ServeAsync(ApiClient peer, CancellationToken cancellationToken)
        {
            using var socket = new ClientWebSocket();
            await peer.ConnectAsync(socket, cancellationToken);
            var call = new JsonObject
            {
                ["jsonrpc"] = "2.0",
                ["id"] = 1,
                ["method"] = "recursive.serve",
                ["params"] = terms.DeepClone(),
            };
            await socket.SendAsync(Encoding.UTF8.GetBytes(call.ToJsonString()), WebSocketMessageType.Text, endOfMessage: true, cancellationToken);
            while (await ReceiveAsync(socket, cancellationToken) is { } message)
            {
                if (message["error"] is { } error)
                {
                    throw new CommandException(error["message"]!.GetValue<string>(), error["data"]?["code"]?.GetValue<string>() ?? ErrorCodes.Internal)
                    {
                        JsonRpcCode = error["code"]?.GetValue<int>(),
                    };
                }

                var parameters = message["params"];
                switch (message["method"]?.GetValue<string>())
                {
                    case "recursive.task":
                        _ = ExecuteTaskAsync(parameters!, cancellationToken);
                        break;
                    case "recursive.cancelled" when _running.TryGetValue(parameters!["taskId"]!.GetValue<string>(), out var running):
                        await running.CancelAsync();
                        break;
                    case null when message["result"] is { } served:
                        await Console.Error.WriteLineAsync(
                            $"Serving '{served["taskType"]}' as {served["toolId"]} (audience: {served["audience"]}). {served["access"]} Press Ctrl-C to stop."
                        );
                        break;
                }
            }
        }

        private async Task ExecuteTaskAsync(JsonNode task, CancellationToken cancellationToken)
        {
            var id = task["taskId"]!.GetValue<string>();
            using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken);
            if (!_running.TryAdd(id, cancellation))
            {
                // The task started before the connection was lost and is still running.
                return;
            }

            try
            {
                var (output, error) = await RunProgramAsync(task, program, cancellation.Token);
                if (!cancellation.IsCancellationRequested)
                {
                    await Console.Error.WriteLineAsync($"{id}: {(error is null ? "done" : Print.EscapeLine(error))}");
                    await SubmitResultAsync(id, output, error, cancellationToken);
                }
            }
            catch (Exception e) when (e is CommandException or OperationCanceledException)
            {
                await Console.Error.WriteLineAsync($"{id}: {Print.EscapeLine(e.Message)}");
            }
            finally
            {
                _running.TryRemove(id, out _);
            }
        }

        private async Task SubmitResultAsync(string id, JsonNode? output, string? error, CancellationToken cancellationToken)
        {
            var (method, name, value) = error is null ? ("recursive.complete", "output", output) : ("recursive.fail", "error", (JsonNode?)error);
            while (true)
            {
                try
                {
                    using var client = ApiClient.ForDataDirectory(data);
                    await client.CallAsync(method, new JsonObject { ["taskId"] = id, [name] = value?.DeepClone() }, cancellationToken);
                    return;
                }
                catch (Exception e) when (IsPeerUnavailable(e))
                {
                    await Task.Delay(RetryDelay, RealTime.Clock, cancellationToken);
                }
                catch (CommandException e) when (error is null && e.Code == ErrorCodes.InvalidParams)
                {
                    // Otherwise the caller would wait for the task's timeout.
                    await Console.Error.WriteLineAsync($"{id}: {Print.EscapeLine(e.Message)}");
                    await SubmitResultAsync(id, null, "The program's output was rejected as invalid.", cancellationToken);
                    return;
                }
            }
        }
    }

    private static async Task<(JsonNode? Output, string? Error)> RunProgramAsync(JsonNode task, string[] program, CancellationToken cancellationToken)
    {
        var start = new ProcessStartInfo(program[0], program[1..])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            StandardInputEncoding = StrictUtf8,
        };
        start.Environment["HYPERSPACE_SESSION"] = task["sessionId"]!.GetValue<string>();
        using var process = new System.Diagnostics.Process { StartInfo = start };
        try
        {
            process.Start();
        }
        catch (System.ComponentModel.Win32Exception e)
        {
            // The exception message reveals details of this machine, so print it locally and do not return it to the caller.
            await Console.Error.WriteLineAsync(Print.EscapeLine(e.Message));
            return (null, "The agent's program could not be started.");
        }

        using var killOnCancel = cancellationToken.UnsafeRegister(_ => process.Kill(entireProcessTree: true), null);
        using var stdout = process.StandardOutput;
        var output = ReadOutputAsync(process);
        try
        {
            await process.StandardInput.WriteLineAsync(task.ToJsonString(JsonText.Plain));
            process.StandardInput.Close();
        }
        catch (IOException)
        {
            // The program is not required to read its stdin.
        }

        await process.WaitForExitAsync(CancellationToken.None);
        JsonNode? result;
        try
        {
            result = await output is { } text ? ParseOutput(text.TrimEnd()) : null;
        }
        catch (DecoderFallbackException)
        {
            return (null, GetExitError() ?? "The program's output is not valid UTF-8. The program must print UTF-8 text, and encode binary data as base64.");
        }

        if (result is null || Encoding.UTF8.GetByteCount(result.ToJsonString(JsonText.Plain)) > MaxOutputBytes)
        {
            return (
                null,
                ErrorText.Format(ErrorCodes.TooLarge, "The program's output exceeds about 4 MB. Request less data, or have the worker return a link.")
            );
        }

        return GetExitError() is { } error ? (null, error) : (result, null);

        string? GetExitError() => process.ExitCode == 0 ? null : $"The program exited with code {process.ExitCode}.";
    }

    /// <summary>
    /// Reads a program's stdout. Kills the program and returns null as soon as the output is too large to deliver. A background process can keep stdout open
    /// indefinitely, so reading stops shortly after the program exits.
    /// </summary>
    /// <exception cref="DecoderFallbackException">The output is not valid UTF-8.</exception>
    private static async Task<string?> ReadOutputAsync(System.Diagnostics.Process process)
    {
        using var bytes = new MemoryStream();
        var (buffer, deadline) = (new byte[64 * 1024], WaitForGracePeriodAsync());
        while (true)
        {
            // WhenAny prefers its first task, so output that is already in the pipe is read even after the deadline.
            var read = process.StandardOutput.BaseStream.ReadAsync(buffer, CancellationToken.None).AsTask();
            if (await Task.WhenAny(read, deadline) != read)
            {
                await Console.Error.WriteLineAsync("The program exited, but a background process still holds its stdout. Later output is discarded.");
                break;
            }

            var count = await read;
            if (count == 0)
            {
                break;
            }

            bytes.Write(buffer, 0, count);
            if (bytes.Length > MaxOutputBytes)
            {
                process.Kill(entireProcessTree: true);
                return null;
            }
        }

        return StrictUtf8.GetString(bytes.GetBuffer(), 0, (int)bytes.Length).TrimStart('\uFEFF');

        async Task WaitForGracePeriodAsync()
        {
            await process.WaitForExitAsync(CancellationToken.None);
            await Task.Delay(OutputGracePeriod, RealTime.Clock, CancellationToken.None);
        }
    }

    private static JsonNode? ParseOutput(string text)
    {
        try
        {
            return text is ['{' or '[', ..] ? StrictJson.ParseNode(text) : text;
        }
        catch (JsonException)
        {
            return text;
        }
    }

    private static async Task<JsonNode?> ReceiveAsync(ClientWebSocket socket, CancellationToken cancellationToken)
    {
        using var message = new MemoryStream();
        var buffer = new byte[16 * 1024];
        while (true)
        {
            var part = await socket.ReceiveAsync(buffer.AsMemory(), cancellationToken);
            if (part.MessageType == WebSocketMessageType.Close)
            {
                return null;
            }

            message.Write(buffer, 0, part.Count);
            if (part.EndOfMessage)
            {
                return StrictJson.ParseNode(message.ToArray());
            }
        }
    }
}
