using Coreutil.Benchmarks.Report;
using Coreutil.Tests.Shared;

namespace Coreutil.Benchmarks.Tools;

/// <summary>An ingress, a Caddy or an nginx that passes the hosts h0.test, h1.test and so on to one backend.</summary>
internal sealed class ReverseProxy : IDisposable
{
    private readonly ProxyCommands _commands;
    private readonly Child _process;

    public ReverseProxy(Bench bench, Contender program, int backendPort, int routes = 1, bool compresses = false)
    {
        // The path of a socket must be short.
        string directory = Path.GetRelativePath(".", Directory.CreateDirectory(bench.NewPath("proxy")).FullName);
        _commands = new(directory, backendPort, [.. Enumerable.Range(0, routes).Select(number => $"h{number}.test")])
        {
            Compresses = compresses,
        };
        bench.Run(
            "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=localhost",
            "-addext", "subjectAltName=DNS:localhost", "-keyout", _commands.Pem, "-out", _commands.Pem);
        _process = new(bench, program.Role switch
        {
            Role.Ours => _commands.Ingress(program.Command[0]),
            Role.Peer => _commands.Caddy(program.Command[0]),
            _ => _commands.Nginx(Environment.ProcessorCount),
        });
        if (program.Role == Role.Ours)
        {
            bench.Until("the control socket", _process, _commands.TrySendTable, pauseMilliseconds: 200);
        }

        bench.Until("an answer", _process, () => bench.Succeeds(Curl), pauseMilliseconds: 100);
    }

    public int Port => _commands.Port;

    public string Url => $"https://localhost:{Port}/";

    public string[] Curl => ["curl", "-sSf", "--cacert", _commands.Pem, "--header", "Host: h0.test", Url];

    /// <summary>The process with its workers.</summary>
    public IEnumerable<Usage> Usages => File.ReadAllText($"/proc/{_process.Id}/task/{_process.Id}/children")
        .Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(id => new Usage($"/proc/{id}")).Append(_process.Usage);

    public static Child StartNginx(Bench bench, int workers, string servers) =>
        new(bench, ProxyCommands.Nginx(Directory.CreateDirectory(bench.NewPath("nginx")).FullName, workers, servers));

    public void Dispose() => _process.Dispose();
}
