using Coreutil.Confd.Settings;

namespace Coreutil.Confd.Resources;

/// <summary>The table <c>[backend]</c> of the fork, which gives one resource a backend of its own.</summary>
internal static class BackendTable
{
    public const string Name = "backend";

    /// <summary>
    /// Returns null if the table names no backend. As in the fork, no address, password or certificate is inherited from
    /// <paramref name="general"/>, because those belong to another server.
    /// </summary>
    public static ConfdSettings? Read(TomlFields fields, ConfdSettings general)
    {
        string backend = fields.Text("backend");
        bool usesBasicAuth = fields.Flag("basic_auth") ?? false;
        var (username, password) = (Filled(fields.Text("username")), Filled(fields.Text("password")));
        var settings = new ConfdSettings
        {
            IsForkForm = true,
            Environment = general.Environment,
            Backend = backend,
            Nodes = fields.Texts("nodes"),
            Scheme = Filled(fields.Text("scheme")) ?? "http",
            Separator = fields.Text("separator"),
            Username = usesBasicAuth || backend == "redis" ? username : null,
            Password = usesBasicAuth || backend == "redis" ? password : null,
            ClientCertificate = Filled(fields.Text("client_cert")),
            ClientKey = Filled(fields.Text("client_key")),
            CertificateAuthorities = Filled(fields.Text("client_cakeys")),
            Files = fields.Texts("file"),
            Filter = Filled(fields.Text("filter")) ?? "*",
        };
        if (backend.Length > 0 && !BackendNames.Supported.Contains(backend))
        {
            fields.RefuseValue("backend", BackendNames.Refusal(backend));
        }

        if (backend == "file" && settings.Files.IsEmpty)
        {
            fields.RefuseValue("backend", "backend file needs a line such as file = [\"keys.yml\"]");
        }

        foreach (var (key, _) in fields.Unread.Where(field => ForkRules.IsRefused(field.Key) && TomlDocument.IsOn(field.Value)))
        {
            fields.RefuseValue(key, ForkRules.Refusal(key, key));
        }

        return backend.Length > 0 ? settings : null;
    }

    private static string? Filled(string text) => text.Length > 0 ? text : null;
}
