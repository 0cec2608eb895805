using System.Collections.Immutable;
using System.CommandLine;
using Coreutil.Applets.Confd;
using Coreutil.Confd;
using Coreutil.Confd.Settings;
using Coreutil.Core.CommandLine;

namespace Coreutil.Tests.Applets.Confd;

// Each setting has a different value. A test therefore fails if two settings are confused.
public sealed class ConfdFlagsTests : IDisposable
{
    private const string Expected =
        "b n,m c p 7 u w cert key ca f,g x s h _b._tcp.d. 1 2 3 4 sf ma True False False False False";

    private readonly string _file = Path.GetTempFileName();

    public void Dispose() => File.Delete(_file);

    [Fact]
    public void Every_flag_sets_its_own_setting() => Assert.Equal(
        Expected,
        Show(Read(
            "", "--backend=b --node=n --node=m --confdir=c --prefix=p --interval=7 --basic-auth=true --username=u --password=w --client-cert=cert --client-key=key --client-ca-keys=ca"
            + " --file=f --file=g --filter=x --separator=s --scheme=h --srv-domain=d --wait=1s:2s --command-timeout=3s --wait-for-keys=4s --status-file=sf --metrics-address=ma --onetime=true")));

    [Theory]
    [InlineData("", "--metrics-file=m")]
    [InlineData("metrics_file = \"m\"", "--onetime")]
    public void The_metrics_file_comes_from_a_flag_or_the_file(string toml, string flags) =>
        Assert.Equal("m", Read(toml, flags).MetricsFile);

    [Fact]
    public void Every_line_of_the_file_sets_its_own_setting() => Assert.Equal(
        Expected,
        Show(Read(
            """
            backend = "b"
            nodes = ["n", "m"]
            confdir = "c"
            prefix = "p"
            interval = 7
            basic_auth = true
            username = "u"
            password = "w"
            client_cert = "cert"
            client_key = "key"
            client_cakeys = "ca"
            file = ["f", "g"]
            filter = "x"
            separator = "s"
            scheme = "h"
            srv_domain = "d"
            wait = "1s:2s"
            command_timeout = "3s"
            wait_for_keys = "4s"
            status_file = "sf"
            metrics_address = "ma"
            onetime = true
            """,
            "")));

    [Theory]
    [InlineData("onetime", "onetime", "True False False False False")]
    [InlineData("watch", "watch", "False True False False False")]
    [InlineData("noop", "noop", "False False True False False")]
    [InlineData("sync-only", "sync-only", "False False False True False")]
    [InlineData("keep-stage-file", "keepstagefile", "False False False False True")]
    public void Every_switch_changes_one_setting(string flag, string line, string expected)
    {
        Assert.EndsWith(expected, Show(Read("", $"--{flag}=true")), StringComparison.Ordinal);
        Assert.EndsWith(expected, Show(Read($"{line} = true", "")), StringComparison.Ordinal);
        Assert.EndsWith("False False False False False", Show(Read($"{line} = true", $"--{flag}=false")), StringComparison.Ordinal);
    }

    [Fact]
    public void Certificates_may_come_from_the_environment()
    {
        var settings = Read("", "");

        Assert.Equal(("vcert", "vkey", "vca"), (settings.ClientCertificate, settings.ClientKey, settings.CertificateAuthorities));
    }

    private ConfdSettings Read(string toml, string flags)
    {
        File.WriteAllText(_file, toml);
        var confd = new ConfdFlags();
        var root = new RootCommand();
        root.Options.Clear();
        foreach (var option in confd.All)
        {
            root.Options.Add(option);
        }

        var context = new AppletContext
        {
            Out = TextWriter.Null,
            Error = TextWriter.Null,
            In = TextReader.Null,
            InvokedAs = "confd",
            ExecutablePath = "/none/coreutil",
            Environment = ImmutableDictionary<string, string>.Empty.Add("CONFD_CLIENT_CERT", "vcert").Add("CONFD_CLIENT_KEY", "vkey").Add("CONFD_CLIENT_CAKEYS", "vca"),
        };
        return confd.Settings(root.Parse(flags), ConfdToml.Load(_file), context);
    }

    private static string Show(ConfdSettings settings) => string.Join(
        ' ',
        settings.Backend, string.Join(',', settings.Nodes), settings.ConfigDirectory, settings.Prefix, settings.Interval.TotalSeconds, settings.Username, settings.Password,
        settings.ClientCertificate, settings.ClientKey, settings.CertificateAuthorities, string.Join(',', settings.Files), settings.Filter, settings.Separator, settings.Scheme,
        settings.ServiceRecord, settings.Wait?.Quiet.TotalSeconds, settings.Wait?.Longest.TotalSeconds, settings.CommandTimeout?.TotalSeconds, settings.WaitForKeys.TotalSeconds,
        settings.StatusFile, settings.MetricsAddress, settings.IsOneTime, settings.IsWatching, settings.IsDryRun, settings.IsSyncOnly, settings.KeepsStagedFiles);
}
