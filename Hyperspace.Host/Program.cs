using Hyperspace.Host.Cli;
using Hyperspace.Host.Common;

Platform.UseUnicode();
if (Platform.ValidateLibraries() is { } unusable)
{
    Terminal.Error.WriteLine($"Error: {unusable}");
    return 1;
}

return await CommandRunner.RunAsync(args, CommandEnvironment.Default, CancellationToken.None);
