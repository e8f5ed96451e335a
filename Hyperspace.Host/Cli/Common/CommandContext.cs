using System.CommandLine;
using Hyperspace.Client.Api;
using Hyperspace.Host.Api;
using Hyperspace.Host.Common;

namespace Hyperspace.Host.Cli.Common;

/// <summary>One invocation of a command: its command line, its connection to the peer and its output.</summary>
internal sealed class CommandContext(ParseResult parsed, CancellationToken token) : IDisposable
{
    private ApiClient? _api;

    public ParseResult Parsed => parsed;

    /// <summary>The token that Ctrl-C cancels.</summary>
    public CancellationToken Token => token;

    /// <summary>Whether the user has pressed Ctrl-C. SIGTERM also cancels <see cref="Token"/>, but must not stop the command's tasks.</summary>
    public bool IsInterrupted => token.IsCancellationRequested && !CommandEnvironment.Current.IsTerminated;

    /// <summary>The full path of the data directory.</summary>
    public string Data => parsed.GetValue(CommonOptions.Data)!.FullName;

    public bool IsJson => parsed.GetValue(CommonOptions.Json);

    /// <summary>The client of the running peer. A command that never uses it works without a peer.</summary>
    public ApiClient Api => _api ??= ApiClient.ForDataDirectory(Data);

    /// <summary>The exit code for a handler that returns normally.</summary>
    public int ExitCode { get; set; }

    /// <summary>The state of the payment that Ctrl-C reports from now on, or null for a command that does not pay.</summary>
    public string? OutcomeIfCanceled { get; set; }

    public T? Get<T>(Option<T> option) => parsed.GetValue(option);

    public T Get<T>(Argument<T> argument) => parsed.GetValue(argument)!;

    /// <summary>Calls the peer, and shows a progress message if the call is slow. The request can hold names and short IDs.</summary>
    public async Task<T> CallAsync<T>(IRequest<T> request, string progress = "Waiting for the peer")
    {
        using var waiting = ProgressIndicator.Start(progress);
        return await Api.CallAsync(await ResolveAsync(request), token);
    }

    /// <inheritdoc cref="NameResolver.ResolveAsync"/>
    public Task<T> ResolveAsync<T>(T request)
        where T : class => new NameResolver(Api, token).ResolveAsync(request);

    /// <summary>Calls the peer and prints the result. The command exits with code 1 if <paramref name="hasFailed"/> returns true.</summary>
    public async Task ShowAsync<T>(IRequest<T> request, Action<T> print, Func<T, bool>? hasFailed = null)
    {
        var result = await CallAsync(request);
        ExitCode = hasFailed?.Invoke(result) == true ? 1 : 0;
        await PrintAsync(result, print);
    }

    /// <summary>Calls the peer and prints the formatted result.</summary>
    public Task ShowAsync<T>(IRequest<T> request, Func<T, string> format) => ShowAsync(request, result => Print.Lines(format(result)));

    /// <summary>Calls the peer and prints the items as a table.</summary>
    public Task TableAsync<T>(IRequest<IReadOnlyList<T>> request, Table<T> table) => ShowAsync(request, table.Print);

    /// <summary>Prints a result as JSON under <c>--json</c>, and otherwise with <paramref name="print"/>, which can use <see cref="PeerNames"/>.</summary>
    public Task PrintAsync<T>(T result, Action<T> print) =>
        IsJson ? Terminal.Out.WriteLineAsync(Print.ToJson(result)) : PeerNames.PrintAsync(_api, () => print(result), token);

    /// <summary>Prints a result as JSON under <c>--json</c>, and otherwise the lines that are not null.</summary>
    public Task ReportAsync(object result, params IEnumerable<string?> lines) =>
        PrintAsync(result, _ => Print.Lines(string.Join('\n', lines.OfType<string>())));

    public void Dispose() => _api?.Dispose();
}
