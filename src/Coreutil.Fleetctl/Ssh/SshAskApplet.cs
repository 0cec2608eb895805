using System.CommandLine;
using System.Text;
using Coreutil.Core.CommandLine;

namespace Coreutil.Fleetctl.Ssh;

/// <summary>
/// A hidden applet. ssh starts it to ask about a host key if fleetctl's stdin is not a terminal. It reads the answer from that stdin, but not beyond the end of
/// the line.
/// </summary>
public static class SshAskApplet
{
    public const string Name = "fleetctl-ssh-ask";

    /// <summary>The variable with the path of fleetctl's stdin. The stdin of ssh may be the tunnel.</summary>
    public const string InputVariable = "FLEETCTL_SSH_ASK_INPUT";

    public static Applet Declaration { get; } = new()
    {
        Name = Name,
        Summary = "answers ssh's question about a host key from fleetctl's stdin",
        ManSection = 1,
        CreateCommand = CreateCommand,
        IsHidden = true,
    };

    private static Command CreateCommand(AppletContext context)
    {
        var prompt = new Argument<string[]>("PROMPT") { Arity = ArgumentArity.ZeroOrMore };
        var root = new Command(Declaration.Name, Declaration.Summary) { prompt };
        root.SetAction((parsed, cancel) => RunAsync(context, string.Join(' ', parsed.GetRequiredValue(prompt)), cancel));
        return root;
    }

    private static async Task<int> RunAsync(AppletContext context, string prompt, CancellationToken cancel)
    {
        // Refuse to read a passphrase, because its input must be hidden. As with upstream fleetctl, this is the task of an SSH agent.
        if (!prompt.Contains("yes/no", StringComparison.Ordinal))
        {
            return ExitCode.Failure;
        }

        await context.Error.WriteAsync(prompt.AsMemory(), cancel);
        await using var input = context.Variable(InputVariable) is { } path
            ? new FileStream(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite, bufferSize: 0)
            : context.OpenBytes().Input;
        await context.Out.WriteLineAsync(ReadLine(input).AsMemory(), cancel);
        return ExitCode.Success;
    }

    // Read single bytes, because the rest of the input belongs to the command.
    private static string ReadLine(Stream input)
    {
        var line = new StringBuilder();
        byte[] one = new byte[1];
        while (input.Read(one) == 1 && one[0] != '\n')
        {
            line.Append((char)one[0]);
        }

        return line.ToString().Trim() == "y" ? "yes" : line.ToString();
    }
}
