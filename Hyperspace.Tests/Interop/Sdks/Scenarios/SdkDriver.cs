using System.Collections.Concurrent;
using System.Diagnostics;
using System.Reflection;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using Hyperspace.Client;
using Hyperspace.Client.Api;
using Hyperspace.Tests.Host;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Tests.Interop.Sdks.Scenarios;

/// <summary>The input of a driver's handler. The step names a case of <c>CSharpDriver.HandleAsync</c>, or is "echo".</summary>
internal sealed record ScriptInput(string Step, int Value = 0, StoredFile? File = null);

internal sealed record ScriptOutput(int Value = 0, int Version = 0, string? Conversation = null, StoredFile? File = null, string[]? Lessons = null);

/// <summary>One SDK on one transport. An SDK's error becomes a <see cref="HyperspaceException"/>.</summary>
internal interface ISdkDriver : IDisposable
{
    /// <summary>The name of the driver, and of its tool and its task type.</summary>
    string Name { get; }

    /// <summary>Offers the scripted handler as a tool and as a worker. The audience is the worker's.</summary>
    Task ServeAsync(int version = 1, int atOnce = 8, string? audience = null);

    /// <summary>Passes all requests to the SDK at once.</summary>
    Task<T[]> CallAsync<T>(params IEnumerable<IRequest<T>> requests);

    /// <summary>Returns the number of the handler's runs since it was offered.</summary>
    Task<int> CountStartedAsync();

    /// <summary>Lets the step "wait" end.</summary>
    Task ReleaseAsync();

    /// <summary>Closes the offers.</summary>
    Task CloseAsync();

    /// <summary>Clears the log, and offers a tool and a worker whose input has a text and a nullable language.</summary>
    Task ServePagesAsync();

    /// <summary>Offers a tool and a worker that return the "value" of their input.</summary>
    Task ServeValuesAsync();

    /// <summary>Offers a tool and a worker that return "preview" or "refund". The flag is "dry_run" in Python, and "dryRun" elsewhere.</summary>
    Task ServeRefundsAsync();

    /// <summary>Aborts the running calls in the language's usual way. They then fail.</summary>
    Task AbortAsync();

    /// <summary>Returns the messages that the SDK has logged.</summary>
    Task<string[]> ReadLogAsync();

    /// <summary>Calls a tool in a session, records the session's trace as a run, and returns the run's ID.</summary>
    Task<string> RecordCallAsync(string toolId, object parameters);
}

internal sealed class CSharpDriver(string name, HyperspaceClientOptions options, ClientLogCapture log) : ISdkDriver
{
    private readonly HyperspaceClient _client = new(options, new ServiceCollection().AddSingleton<ILogger<HyperspaceClient>>(log).BuildServiceProvider());
    private readonly List<OfferHandle> _offers = [];
    private TaskCompletionSource _gate = new();
    private CancellationTokenSource _abort = new();
    private int _started;

    public CSharpDriver(string name, HyperspaceClientOptions options)
        : this(name, options, new()) { }

    public string Name => name;

    public async Task ServeAsync(int version, int atOnce, string? audience)
    {
        (_started, _gate) = (0, new(TaskCreationOptions.RunContinuationsAsynchronously));
        _offers.Add(await _client.OfferAsync(name, "Follows a script.", (ScriptInput input) => HandleAsync(input, version, null), atOnce: atOnce));
        _offers.Add(
            await _client.ServeAsync(name, (ScriptInput input, TaskContext task) => HandleAsync(input, version, task), audience: audience, atOnce: atOnce)
        );
    }

    public Task<T[]> CallAsync<T>(IEnumerable<IRequest<T>> requests) => Task.WhenAll(requests.Select(request => _client.CallAsync(request, _abort.Token)));

    public Task<int> CountStartedAsync() => Task.FromResult(_started);

    public Task ReleaseAsync() => Task.FromResult(_gate.TrySetResult());

    public Task CloseAsync() => Task.WhenAll(_offers.Select(offer => offer.DisposeAsync().AsTask()));

    public async Task ServePagesAsync()
    {
        log.Entries.Clear();
        _offers.Add(await _client.OfferAsync(name, "Reads a page.", (string text, string? language) => $"{text} in {language ?? "any language"}"));
        _offers.Add(await _client.ServeAsync(name, (Page page) => $"{page.Text} in {page.Language ?? "any language"}"));
    }

    public async Task ServeValuesAsync()
    {
        _offers.Add(await _client.OfferAsync(name, "Returns a value.", (JsonNode? value) => value));
        _offers.Add(await _client.ServeAsync(name, (JsonObject input) => input["value"]));
    }

    public async Task ServeRefundsAsync()
    {
        _offers.Add(await _client.OfferAsync(name, "Refunds an order.", (string order, bool dryRun = false) => dryRun ? "preview" : "refund"));
        _offers.Add(await _client.ServeAsync(name, (Refund refund) => refund.DryRun ? "preview" : "refund"));
    }

    public Task AbortAsync() => Interlocked.Exchange(ref _abort, new()).CancelAsync();

    public Task<string[]> ReadLogAsync() => Task.FromResult(log.Entries.Select(entry => entry.Message).ToArray());

    public async Task<string> RecordCallAsync(string toolId, object parameters)
    {
        var session = await _client.CallAsync(new StateBegin(1m));
        await _client.CallAsync(new ToolInvoke(toolId, session.Id, parameters));
        session = await _client.CallAsync(new StateEnd(session.Id));
        return (await _client.CallAsync(new SelfImprovingRecordTrajectory(name, session.Trace, 0.95))).TrajectoryId;
    }

    public void Dispose() => _client.Dispose();

    private async Task<object> HandleAsync(ScriptInput input, int version, TaskContext? task)
    {
        Interlocked.Increment(ref _started);
        switch (input.Step)
        {
            case "throw":
                throw new InvalidOperationException("broken");
            case "reject":
                throw new HyperspaceException("unwanted");
            case "shout":
                var text = Encoding.UTF8.GetString(await _client.DownloadAsync(input.File!));
                return new ScriptOutput(File: await _client.UploadAsync(Encoding.UTF8.GetBytes(text.ToUpperInvariant()), "loud.txt"));
            case "nest":
                return (await _client.RunTaskAsync(name, input with { Step = "echo" })).GetOutput<ScriptOutput>();
            case "fan":
                await Task.WhenAll(Enumerable.Range(0, 10).Select(item => _client.RunTaskAsync(name, new ScriptInput("wait", item), budget: 0.001m)));
                break;
            case "lessons":
                return new ScriptOutput(Lessons: [.. task!.Lessons]);
            case "ask" when task!.Answers.Count == 0:
                return task.Ask("Which step?");
            case "add" or "book" when task!.Answers.Count < 2:
                return task.Ask("How many?", 10);
            case "book" when version == 1:
                throw new HyperspaceException("sold out");
            case "add" or "book":
                return new ScriptOutput(input.Value + task!.Answers.Sum(asked => asked.GetData<int>() * asked.GetAnswer<int>()), version);
            case "ask" or "wait":
                await Task.WhenAll(task?.ReportProgressAsync("halfway") ?? Task.CompletedTask, _gate.Task);
                break;
        }

        return new ScriptOutput(input.Value, version, task?.ConversationId);
    }

    private sealed record Refund(string Order, bool DryRun = false);

    private sealed record Page(string Text, string? Language);
}

/// <summary>Exchanges lines of JSON with driver.mjs or driver.py.</summary>
internal sealed class ProcessDriver : ISdkDriver
{
    private static readonly JsonSerializerOptions Json = new(ApiJson.Options) { DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull };

    private readonly Process _process;
    private readonly Task<string> _errors;
    private readonly ConcurrentDictionary<string, TaskCompletionSource<JsonNode>> _pending = new();

    public ProcessDriver(string name, ProcessStartInfo start)
    {
        Name = name;
        start.RedirectStandardInput = start.RedirectStandardOutput = start.RedirectStandardError = true;
        _process = Process.Start(start)!;
        _errors = _process.StandardError.ReadToEndAsync();
        _process.OutputDataReceived += (_, line) =>
        {
            if (line.Data is { } text && JsonNode.Parse(text) is { } reply)
            {
                _pending[(string)reply["id"]!].SetResult(reply);
            }
        };
        _process.BeginOutputReadLine();
    }

    public string Name { get; }

    public Task ServeAsync(int version, int atOnce, string? audience) =>
        SendAsync(
            "serve",
            new
            {
                Name,
                version,
                atOnce,
                audience,
            }
        );

    public async Task<T[]> CallAsync<T>(IEnumerable<IRequest<T>> requests)
    {
        object[] all = [.. requests];
        return (await SendAsync("call", new { method = all[0].GetType().GetCustomAttribute<MethodAttribute>()!.Name, requests = all })).Deserialize<T[]>(Json)!;
    }

    public async Task<int> CountStartedAsync() => (int)(await SendAsync("started"))!;

    public Task ReleaseAsync() => SendAsync("release");

    public Task CloseAsync() => SendAsync("close");

    public Task ServePagesAsync() => SendAsync("pages", new { Name });

    public Task ServeValuesAsync() => SendAsync("values", new { Name });

    public Task ServeRefundsAsync() => SendAsync("refunds", new { Name });

    public Task AbortAsync() => SendAsync("abort");

    public async Task<string[]> ReadLogAsync() => (await SendAsync("log")).Deserialize<string[]>()!;

    public async Task<string> RecordCallAsync(string toolId, object parameters) =>
        (string)
            (
                await SendAsync(
                    "record",
                    new
                    {
                        Name,
                        toolId,
                        parameters,
                    }
                )
            )!;

    public void Dispose()
    {
        _process.CancelOutputRead();
        _process.Kill();
        _process.Dispose();
    }

    private async Task<JsonNode?> SendAsync(string command, object? arguments = null)
    {
        var (id, line) = (Guid.NewGuid().ToString(), JsonSerializer.SerializeToNode(arguments ?? new { }, Json)!);
        (line["id"], line["command"]) = (id, command);
        var replied = _pending.GetOrAdd(id, _ => new(TaskCreationOptions.RunContinuationsAsynchronously)).Task;
        lock (_pending)
        {
            _process.StandardInput.WriteLine(line.ToJsonString());
        }

        var reply = await Task.WhenAny(replied, _errors) == replied ? await replied : throw new InvalidOperationException($"{Name} exited: {await _errors}");
        return reply["error"] is { } error ? throw new HyperspaceException((string)error!, (string?)reply["code"]) : reply["result"];
    }
}
