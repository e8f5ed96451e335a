using System.IO.Pipelines;
using System.Text;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.CommandLine;

/// <summary>The environment of a command that runs in the test process: no terminal, empty input and captured output.</summary>
internal sealed class CapturedEnvironment : CommandEnvironment, IDisposable
{
    private readonly MemoryStream _output = new();
    private readonly StringWriter _errors = new();
    private readonly IReadOnlyDictionary<string, string>? _variables;

    public CapturedEnvironment(string folder, IReadOnlyDictionary<string, string>? variables)
    {
        _variables = variables;
        Folder = folder;
        Out = TextWriter.Synchronized(new StreamWriter(_output) { AutoFlush = true });
        Error = TextWriter.Synchronized(_errors);
    }

    public override TextReader In => TextReader.Null;

    public override TextWriter Out { get; }

    public override TextWriter Error { get; }

    public override bool IsInputRedirected => true;

    public override bool IsOutputRedirected => true;

    public override bool IsErrorRedirected => true;

    public override string Folder { get; }

    public override Stream OpenStandardInput() => Stream.Null;

    // As with the console, disposing the returned stream leaves the output open.
    public override Stream OpenStandardOutput() => PipeWriter.Create(_output, new(leaveOpen: true)).AsStream();

    public override string? GetVariable(string name)
    {
        var inherited = name.StartsWith(Cli.VariablePrefix, StringComparison.Ordinal) ? NetworkGuard.Variables.GetValueOrDefault(name) : base.GetVariable(name);
        return _variables?.GetValueOrDefault(name) ?? inherited;
    }

    public CliResult GetResult(int exitCode) => new(exitCode, Encoding.UTF8.GetString(_output.ToArray()), _errors.ToString());

    public void Dispose()
    {
        _output.Dispose();
        _errors.Dispose();
    }
}
