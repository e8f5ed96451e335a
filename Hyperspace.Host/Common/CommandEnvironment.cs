namespace Hyperspace.Host.Common;

/// <summary>
/// The streams, variables and folder of one command. This class uses those of the process. Derive from it to run several commands in one process. Relative
/// paths, the home directory and child processes always belong to the process.
/// </summary>
internal class CommandEnvironment
{
    private static readonly AsyncLocal<CommandEnvironment?> Ambient = new();

    /// <summary>The environment of this process.</summary>
    public static CommandEnvironment Default { get; } = new();

    /// <summary>The environment of the running command, or <see cref="Default"/> outside a command.</summary>
    public static CommandEnvironment Current
    {
        get => Ambient.Value ?? Default;
        set => Ambient.Value = value;
    }

    /// <summary>Whether the command has the process to itself, and may therefore handle signals.</summary>
    public bool OwnsProcess => this == Default;

    /// <summary>Whether the process has received SIGTERM, which cancels a command as Ctrl-C does.</summary>
    public bool IsTerminated { get; set; }

    /// <summary>The command-line arguments.</summary>
    public IReadOnlyList<string> Arguments { get; set; } = [];

    /// <summary>The headers that select the scope of the command's API calls.</summary>
    public IReadOnlyList<(string Name, string Value)> ScopeHeaders { get; set; } = [];

    /// <summary>The peer's last notice that the command printed, or null if it printed none.</summary>
    public string? LastNotice { get; set; }

    /// <summary>The wallet password from a variable or from the parent process, or null if there is none.</summary>
    public string? WalletPassword { get; set; }

    public virtual TextReader In => Console.In;

    public virtual TextWriter Out => Console.Out;

    public virtual TextWriter Error => Console.Error;

    public virtual bool IsInputRedirected => Console.IsInputRedirected;

    public virtual bool IsOutputRedirected => Console.IsOutputRedirected;

    public virtual bool IsErrorRedirected => Console.IsErrorRedirected;

    /// <summary>The full path of the folder that selects the command's project.</summary>
    public virtual string Folder => Environment.CurrentDirectory;

    public virtual Stream OpenStandardInput() => Console.OpenStandardInput();

    public virtual Stream OpenStandardOutput() => Console.OpenStandardOutput();

    /// <summary>Returns the value of an environment variable, or null if it is not set.</summary>
    public virtual string? GetVariable(string name) => Environment.GetEnvironmentVariable(name);
}
