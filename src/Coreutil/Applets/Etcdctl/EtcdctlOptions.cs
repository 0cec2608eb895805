using System.CommandLine;
using Coreutil.Core.CommandLine;

namespace Coreutil.Applets.Etcdctl;

/// <summary>The options before the command, in the order of the help.</summary>
internal sealed class EtcdctlOptions
{
    public Option<bool> Debug { get; } = new("--debug") { Description = "output cURL commands which can be used to reproduce the request" };

    public Option<bool> NoSync { get; } = new("--no-sync") { Description = "don't synchronize cluster information before sending request" };

    public Option<string> Output { get; } = new("--output", "-o")
    {
        Description = "output response in the given format (`simple`, `extended` or `json`)",
        HelpName = KeyPrinter.Simple,
        DefaultValueFactory = _ => KeyPrinter.Simple,
        CompletionSources = { { KeyPrinter.Simple, "extended", KeyPrinter.Json } },
    };

    public Option<string> DiscoverySrv { get; } = Text("domain name to query for SRV records describing cluster endpoints", "--discovery-srv", "-D");

    public Option<string> Peers { get; } = Text("DEPRECATED - \"--endpoints\" should be used instead", "--peers", "-C");

    public Option<string> Endpoint { get; } = Text("DEPRECATED - \"--endpoints\" should be used instead", "--endpoint");

    public Option<string> Endpoints { get; } =
        Text($"a comma-delimited list of machine addresses in the cluster (default: \"{EtcdctlEndpoints.Default}\")", "--endpoints");

    public Option<string> CertFile { get; } = Text("identify HTTPS client using this SSL certificate file", "--cert-file");

    public Option<string> KeyFile { get; } = Text("identify HTTPS client using this SSL key file", "--key-file");

    public Option<string> CaFile { get; } = Text("verify certificates of HTTPS-enabled servers using this CA bundle", "--ca-file");

    public Option<string> Username { get; } = Text("provide username[:password] and prompt if password is not supplied.", "--username", "-u");

    public Option<TimeSpan> Timeout { get; } = DurationOption.Create("connection timeout per request", "--timeout", "1s");

    public Option<TimeSpan> TotalTimeout { get; } = DurationOption.Create("timeout for the command execution (except watch)", "--total-timeout", "5s");

    /// <summary>An addition of coreutil. The upstream form of the help omits it.</summary>
    public Option<bool> Strict { get; } = new("--strict")
    {
        Description = "wrong calls exit with 1 and print no help; cluster-health wants every member; -o json holds for ls and directories",
        Hidden = true,
    };

    /// <summary>An addition of coreutil.</summary>
    public Option<string> EtcdApi { get; } = Hidden(Text("the API of etcd that holds the keys: auto, v2 or v3", "--etcd-api"));

    public IEnumerable<Option> All =>
        [Debug, NoSync, Output, DiscoverySrv, Peers, Endpoint, Endpoints, CertFile, KeyFile, CaFile, Username, Timeout, TotalTimeout, Strict, EtcdApi];

    private static Option<string> Text(string description, string name, params string[] aliases) => new(name, aliases) { Description = description };

    private static Option<string> Hidden(Option<string> option)
    {
        option.Hidden = true;
        return option;
    }
}
