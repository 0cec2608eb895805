using System.Collections.Frozen;

namespace Coreutil.Confd.Settings;

/// <summary>
/// What confd says about the settings of the fork abtreece/confd. Only the form <c>confd BACKEND</c> honours or refuses them, so that
/// a call in upstream's form keeps upstream's result.
/// </summary>
public static class ForkRules
{
    private const string OneTimeout = "--backend-timeout limits each read as a whole";
    private const string OwnPauses = "confd chooses the pauses between attempts itself, and --wait-for-keys makes --onetime try again";
    private const string DryRun = "--onetime --noop reads all keys and changes nothing";
    private const string OnlyVault = "only a call with -backend vault reads it";
    private const string OtherBackend = "it belongs to a backend that this confd does not have";

    private static readonly FrozenDictionary<string, string> _refused = new Dictionary<string, string>
    {
        ["dial-timeout"] = OneTimeout,
        ["read-timeout"] = OneTimeout,
        ["write-timeout"] = OneTimeout,
        ["retry-max-attempts"] = OwnPauses,
        ["retry-base-delay"] = OwnPauses,
        ["retry-max-delay"] = OwnPauses,
        ["watch-error-backoff"] = OwnPauses,
        ["preflight"] = DryRun,
        ["preflight-timeout"] = DryRun,
        ["mock-data"] = "\"confd file --file FILE --onetime --noop\" renders the templates with the keys of a file",
        ["metrics-addr"] = "--metrics-address serves other metrics, and /status in place of /health and /ready",
        ["client-insecure"] = "name the server's authority with --client-ca-keys",
        ["auth-token"] = "consul takes its token from CONSUL_HTTP_TOKEN or CONSUL_HTTP_TOKEN_FILE",
        ["auth-type"] = OnlyVault,
        ["app-id"] = OnlyVault,
        ["user-id"] = OnlyVault,
        ["role"] = OtherBackend,
        ["role-id"] = OnlyVault,
        ["secret-id"] = OnlyVault,
        ["path"] = OnlyVault,
        ["table"] = OtherBackend,
        ["certificate-arn"] = OtherBackend,
        ["acm-export-private-key"] = OtherBackend,
        ["secretsmanager-version-stage"] = OtherBackend,
        ["secretsmanager-no-flatten"] = OtherBackend,
        ["imds-cache-ttl"] = OtherBackend,
    }.ToFrozenDictionary(StringComparer.OrdinalIgnoreCase);

    /// <param name="name">A flag without its dashes, or a key of a file.</param>
    public static bool IsRefused(string name) => _refused.ContainsKey(AsFlag(name));

    /// <param name="name">A name that <see cref="IsRefused"/>.</param>
    /// <param name="subject">The setting as the user has written it, with its place.</param>
    public static string Refusal(string name, string subject) => $"{subject} is not supported by this confd: {_refused[AsFlag(name)]}";

    /// <summary>The warning for a setting of the fork in a call of upstream's form.</summary>
    public static string NotRead(string subject) => $"{subject} has no effect, because only a call of the form \"confd BACKEND\" reads it";

    private static string AsFlag(string name) => name.Replace('_', '-');
}
