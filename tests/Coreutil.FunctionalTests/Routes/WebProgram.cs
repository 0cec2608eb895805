namespace Coreutil.FunctionalTests.Routes;

/// <summary>A program in the folder Programs, with only the settings that docs/guides/routes.md asks for.</summary>
/// <param name="IsSerial">Whether it serves one request at a time.</param>
internal sealed record WebProgram(string Name, string Command, bool IsSerial)
{
    private const string TrustProxy = "--forwarded-allow-ips=*";

    public static WebProgram Node { get; } = new("Node.js", "/usr/bin/node server.js", IsSerial: false);

    public static WebProgram Gunicorn { get; } = new("gunicorn", $"/usr/bin/gunicorn {TrustProxy} django_site", IsSerial: true);

    public static WebProgram Uvicorn { get; } =
        new("uvicorn", $"/usr/bin/uvicorn --host 0.0.0.0 --port ${{PORT}} {TrustProxy} starlette_site:application", IsSerial: false);

    public static WebProgram Php { get; } = new("PHP", "/usr/bin/php -S 0.0.0.0:${PORT} index.php", IsSerial: true);

    /// <summary>Gives a host the folder as /srv/programs.</summary>
    public static string Bind => $"{Published.Root}/tests/Coreutil.FunctionalTests/Routes/Programs:/srv/programs";

    public string Unit(string version, int instances) => $"""
        [Service]
        WorkingDirectory=/srv/programs
        Environment=VERSION={version}
        ExecStart={Command}
        [X-Fleet]
        Instances={instances}
        Port=auto
        Check=/up
        Route={ProgramSite.Origin}
        RouteCertificate=tls

        """;
}
