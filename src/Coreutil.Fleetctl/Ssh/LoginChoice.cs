namespace Coreutil.Fleetctl.Ssh;

/// <summary>
/// Chooses the user, the port and the known hosts of a login. What the user has typed comes first, then OpenSSH's configuration, and last
/// <c>core</c> and port 22.
/// </summary>
/// <param name="readConfig">Gets a host and the typed user, or null.</param>
/// <param name="home">Replaces the tilde that an older ssh leaves in its paths.</param>
internal sealed class LoginChoice(Func<string, string?, CancellationToken, Task<OpenSshConfig>> readConfig, string home)
{
    /// <summary>Returns the settings with the login for their tunnel.</summary>
    public async Task<SshSettings> CompleteAsync(SshSettings settings, CancellationToken cancel)
    {
        var plain = settings.Bastion;
        if (plain.Host.Length == 0)
        {
            return settings;
        }

        var config = await readConfig(plain.Host, settings.TypedUser, cancel);
        var configured = plain with { User = settings.TypedUser ?? config.User ?? plain.User, Port = settings.TypedPort ?? config.Port };
        return settings with { Bastion = await AddKnownHostsAsync(AddOptions(configured, settings, config), settings, config, cancel) };
    }

    /// <summary>
    /// Returns the login for a machine of the cluster. fleet knows it by an address, for which few users have an entry. Without one it is
    /// taken for the host of the tunnel that has this address, or else for a twin of the chosen one.
    /// </summary>
    /// <param name="choices">All hosts of the tunnel.</param>
    /// <param name="port">The typed port, or null.</param>
    public async Task<SshLogin> ForMachineAsync(
        SshSettings settings, IEnumerable<SshSettings> choices, string host, int? port, CancellationToken cancel)
    {
        // The user@ of a tunnel is not typed for the machines. Only --ssh-username is, which Username has.
        var plain = new SshLogin(settings.Username ?? SshSettings.DefaultUser, host, port ?? SshSettings.DefaultPort);
        var config = await readConfig(host, settings.Username, cancel);
        var configured = plain with { User = settings.Username ?? config.User ?? plain.User, Port = port ?? config.Port };
        if (configured == plain && settings.Tunnel.Length > 0)
        {
            var (twin, ofTunnel) = await FindTwinAsync(settings, choices, host, cancel);

            // A port that is typed for the tunnel has never applied to the machines, so they inherit only a configured one.
            int inheritedPort = twin.TypedPort is null ? twin.Bastion.Port : plain.Port;
            bool twinHasOtherKeys = ofTunnel.IdentityFiles.Except(config.IdentityFiles).Any();
            configured = plain with
            {
                User = settings.Username ?? config.User ?? twin.Bastion.User,
                Port = port ?? inheritedPort,
                IdentityFiles = twinHasOtherKeys ? ofTunnel.IdentityFiles : plain.IdentityFiles,
            };
        }

        return await AddKnownHostsAsync(AddOptions(configured, settings, config), settings, config, cancel);
    }

    private async Task<(SshSettings Settings, OpenSshConfig Config)> FindTwinAsync(
        SshSettings chosen, IEnumerable<SshSettings> choices, string address, CancellationToken cancel)
    {
        foreach (var choice in choices)
        {
            var config = await readConfig(choice.Bastion.Host, choice.TypedUser, cancel);
            if (config["hostname"] == address)
            {
                return (choice, config);
            }
        }

        return (chosen, await readConfig(chosen.Bastion.Host, chosen.TypedUser, cancel));
    }

    /// <summary>Notes the options of the configuration that change how fleetctl must call ssh.</summary>
    private static SshLogin AddOptions(SshLogin login, SshSettings settings, OpenSshConfig config) => login with
    {
        HasRemoteCommand = config["remotecommand"] is not null,
        HasForwardings = (config["localforward"] ?? config["remoteforward"] ?? config["dynamicforward"]) is not null,
        IsShared = config["controlpath"] is not null,
        HasJumpHost = (config["proxyjump"] ?? config["proxycommand"]) is not null,
        AcceptsNewKey = !settings.HasTypedKnownHosts && config["stricthostkeychecking"] is "accept-new" or "false",
    };

    /// <summary>
    /// Chooses the files with the host's key. If fleetctl's own file has the host, or the user has named a file, that file decides alone.
    /// <para>
    /// Upstream fleetctl asks for a host's ECDSA key first, and can share its file with us. So we do the same, unless the host is known
    /// only by keys of other types, which would then not match.
    /// </para>
    /// </summary>
    private async Task<SshLogin> AddKnownHostsAsync(SshLogin login, SshSettings settings, OpenSshConfig config, CancellationToken cancel)
    {
        if (!settings.IsStrict)
        {
            return login;
        }

        // The first name has the port, unless that is 22. Only an entry with that exact name lets our own file decide alone.
        string[] names = config.ListKeyNames(login.Host, login.Port);
        string[] ownTypes = await OpenSshConfig.FindKeyTypesAsync(settings.KnownHostsFile, names[..1], cancel);
        if (ownTypes.Length > 0)
        {
            return login with { PrefersEcdsa = ownTypes.Any(type => type.StartsWith("ecdsa", StringComparison.Ordinal)) };
        }

        string[] files = settings.HasTypedKnownHosts ? [] : [.. config.KnownHostsFiles.Select(WithHome).Where(File.Exists)];
        var types = await Task.WhenAll(files.Select(file => OpenSshConfig.FindKeyTypesAsync(file, names, cancel)));
        bool isKnown = types.Any(ofFile => ofFile.Length > 0) || config["knownhostscommand"] is not null;
        return login with { OtherKnownHosts = files, PrefersEcdsa = !isKnown };
    }

    private string WithHome(string path) => path.StartsWith("~/", StringComparison.Ordinal) ? Path.Combine(home, path[2..]) : path;
}
