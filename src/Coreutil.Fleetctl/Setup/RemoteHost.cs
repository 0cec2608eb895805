using Coreutil.Core.CommandLine;
using Coreutil.Fleet.Api;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleetctl.Sessions;
using Coreutil.Fleetctl.Shipping;
using Coreutil.Fleetctl.Ssh;

namespace Coreutil.Fleetctl.Setup;

/// <summary>One host of <c>fleetctl setup</c>. It takes two logins: one for all steps, and one that proves the tunnel.</summary>
internal sealed class RemoteHost(SshSettings settings, AppletContext context) : IDisposable
{
    private static readonly TimeSpan _tunnelTimeout = TimeSpan.FromMinutes(3);

    /// <summary><c>ufw limit</c> counts the logins of 30 seconds.</summary>
    private static readonly TimeSpan _limitPause = TimeSpan.FromSeconds(32);

    private readonly SshClient _ssh = new([settings], context);
    private RootShell? _shell;

    public string Name => Settings.Bastion.Host;

    /// <summary>The host as <c>--tunnel</c> takes it.</summary>
    public string Login => SshSettings.UserOf(Settings.Tunnel) is null ? $"{Settings.Bastion.User}@{Settings.Tunnel}" : Settings.Tunnel;

    private SshSettings Settings => _ssh.Settings;

    private RootShell Shell => _shell ?? throw new InvalidOperationException($"there is no login on {Name}");

    public Task ReadConfigAsync(CancellationToken cancel) => _ssh.ReadConfigAsync(cancel);

    /// <exception cref="SshException">The login does not lead to root's shell.</exception>
    public Task LogInAsync(CancellationToken cancel) =>
        PassLimitAsync(async () => _shell = await RootShell.OpenAsync(_ssh, context, cancel), cancel);

    /// <summary>Calls a function of host-steps.sh as root. Its messages appear behind the host's name.</summary>
    /// <param name="token">The function gets it as NODE_TOKEN, so that no command line shows it.</param>
    /// <inheritdoc cref="RootShell.CallAsync"/>
    public Task<string[]> CallAsync(string[] call, CancellationToken cancel, string token = "") => Shell.CallAsync(call, token, cancel);

    public async Task UploadAsync(string archive, CancellationToken cancel)
    {
        await using var file = File.OpenRead(archive);
        using var step = context.Progress?.Begin(() => Parcel.Describe($"Uploading the release to {Name}", file.Position, file.Length));
        await Shell.UploadAsync(file, cancel);
    }

    /// <summary>Asks fleetd as each later command will. That needs a new login, because only that has the user's new group.</summary>
    /// <exception cref="SshException">The tunnel does not work.</exception>
    public async Task TryTunnelAsync(CancellationToken cancel)
    {
        try
        {
            await PassLimitAsync(() => AskFleetdAsync(cancel), cancel, hasLoggedIn: true);
        }
        catch (SshException) when (Settings.Bastion.IsShared)
        {
            if (!await _ssh.RetireSharedLoginAsync(cancel))
            {
                throw;
            }

            context.Error.WriteLine($"{Name}: ssh's shared login lacks the new group, so further connections get a new one");
            await PassLimitAsync(() => AskFleetdAsync(cancel), cancel, hasLoggedIn: true);
        }
    }

    /// <summary>Returns a command for the user's computer that runs these commands on the host as root.</summary>
    /// <param name="hasShortPath">sudo has no secure_path, so it keeps a PATH that lacks the programs of root.</param>
    public string FormatAsRoot(IEnumerable<string> commands, bool hasShortPath)
    {
        var (user, host, port) = Settings.Bastion;
        string sudo = user == "root" ? "" : "sudo ";
        string[] portOption = Settings.TypedPort is null ? [] : ["-p", $"{port}"];
        string path = hasShortPath ? "export PATH=$PATH:/usr/sbin:/sbin; " : "";
        string line = path + string.Join(" && ", commands.Select(command => sudo + command));
        return ShellWord.Join(["ssh", .. portOption, $"{user}@{host}", line]);
    }

    public void Dispose()
    {
        _shell?.Dispose();
        _ssh.Dispose();
    }

    private async Task AskFleetdAsync(CancellationToken cancel)
    {
        using var api = new FleetApiClient(new(FleetctlSession.DefaultEndpoint), new() { Open = _ssh.Open });
        try
        {
            await api.ListMachinesAsync(cancel).WaitAsync(_tunnelTimeout, context.Time, cancel);
        }
        catch (Exception failure) when (failure is FleetApiException or TimeoutException)
        {
            throw new SshException($"{Name}: the tunnel does not work: {(SshException.FindIn(failure) ?? failure).Message}", failure);
        }
    }

    /// <summary>Repeats a login after a pause if the cause of its refusal may be the logins of this command.</summary>
    private async Task PassLimitAsync(Func<Task> logIn, CancellationToken cancel, bool hasLoggedIn = false)
    {
        try
        {
            await logIn();
        }
        catch (SshException failure) when (failure.IsRefused && (hasLoggedIn || Settings.Bastion.HasJumpHost))
        {
            await context.Error.WriteLineAsync($"{Name}: waiting {_limitPause.TotalSeconds} seconds, in case 'ufw limit' has refused it");
            await Task.Delay(_limitPause, context.Time, cancel);
            await logIn();
        }
    }
}
