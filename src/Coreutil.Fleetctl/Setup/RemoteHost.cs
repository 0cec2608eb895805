using System.Text;
using Coreutil.Core.CommandLine;
using Coreutil.Core.Tasks;
using Coreutil.Fleetctl.Shipping;
using Coreutil.Fleetctl.Ssh;

namespace Coreutil.Fleetctl.Setup;

/// <summary>Calls the functions of host-steps.sh on one host, as root. Their messages appear behind the host's name.</summary>
internal sealed class RemoteHost(SshSettings settings, AppletContext context)
{
    private const string AsRoot = """sh -c '[ "$(id -u)" = 0 ] && exec "$@"; exec sudo -n "$@"' sh""";

    public string Name => settings.Bastion.Host;

    /// <summary>The host as <c>--tunnel</c> takes it.</summary>
    public string Login => SshSettings.UserOf(settings.Tunnel) is null ? $"{settings.Username}@{settings.Tunnel}" : settings.Tunnel;

    /// <summary>Returns the lines of the output.</summary>
    /// <exception cref="SshException">The connection or the function has failed.</exception>
    public async Task<string[]> CallAsync(string[] call, CancellationToken cancel, string token = "")
    {
        using var steps = new StreamReader(typeof(RemoteHost).Assembly.GetManifestResourceStream("host-steps.sh")!);

        // With the braces, the shell does not run a call that has arrived only in part.
        string last = $"{{ export NODE_TOKEN={ShellWord.Quote(token)}; {ShellWord.Join(call)}; }} </dev/null\n";
        using var script = new MemoryStream(Encoding.UTF8.GetBytes(await steps.ReadToEndAsync(cancel) + last));
        return await RunAsync($"{AsRoot} sh -s", script, cancel);
    }

    public async Task UploadAsync(string archive, CancellationToken cancel)
    {
        await using var file = File.OpenRead(archive);
        using var step = context.Progress?.Begin(() => Parcel.Describe($"Uploading the release to {Name}", file.Position, file.Length));
        await RunAsync($"{AsRoot} install -D -m 600 /dev/stdin /var/cache/coreutil-setup/archive", file, cancel);
    }

    /// <summary>Runs a command as the user of the login.</summary>
    public async Task<string[]> RunAsync(string command, Stream input, CancellationToken cancel)
    {
        using var ssh = new SshClient([settings], context);
        using var process = ssh.StartCommand(command);
        using var ending = cancel.Register(process.Kill);
        var output = process.StandardOutput.ReadToEndAsync(cancel);
        var messages = RelayAsync(process.StandardError, cancel);

        // A command that fails leaves its input unread, and its exit code tells more than the broken pipe.
        await input.CopyToAsync(process.StandardInput.BaseStream, cancel).EndAsync();
        await process.StandardInput.BaseStream.DisposeAsync();
        await process.WaitForExitAsync(cancel);
        string said = await messages;
        cancel.ThrowIfCancellationRequested();
        if (process.ExitCode != 0)
        {
            throw new SshException($"{Name}: {Explain(process.ExitCode, said)}");
        }

        return (await output).Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }

    private string Explain(int exitCode, string said)
    {
        string user = settings.Bastion.User;
        if (exitCode != SshClient.OwnFailure)
        {
            return Says("sudo: a ") || Says("sudo: not found") || Says("sudoers")
                ? $"{user} cannot use sudo without a password: log in as root, or add '{user} ALL=(ALL) NOPASSWD:ALL' with visudo"
                : "the step has failed: correct what its lines above name";
        }

        if (Says("Host key verification failed"))
        {
            return Says("HAS CHANGED")
                ? $"its host key is not the one in {settings.KnownHostsFile}: if the host was reinstalled, remove the old one"
                : $"its host key is unknown: confirm it on a terminal, or add it to {settings.KnownHostsFile}";
        }

        return Says("Permission denied (")
            ? $"ssh could not log in as {user}: check that user's key, or write USER@{Name}"
            : "ssh has no connection: check the name, the network and sshd";

        bool Says(string words) => said.Contains(words, StringComparison.Ordinal);
    }

    private async Task<string> RelayAsync(StreamReader error, CancellationToken cancel)
    {
        var said = new StringBuilder();
        while (await error.ReadLineAsync(cancel) is { } line)
        {
            said.AppendLine(line);
            await context.Error.WriteLineAsync($"  {Name} | {line}");
        }

        return said.ToString();
    }
}
