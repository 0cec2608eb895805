using System.Net.Sockets;
using System.Text.Json;
using Coreutil.Benchmarks.Report;
using Coreutil.Tests.Shared;

namespace Coreutil.Benchmarks.Tools;

/// <summary>An ingress, a Caddy or an nginx that passes the hosts h0.test, h1.test and so on to one backend.</summary>
internal sealed class ReverseProxy : IDisposable
{
    private readonly Bench _bench;
    private readonly string _directory;
    private readonly string _backend;
    private readonly string[] _hosts;
    private readonly Child _process;

    public ReverseProxy(Bench bench, Contender program, int backendPort, int routes = 1)
    {
        (_bench, _backend) = (bench, $"127.0.0.1:{backendPort}");
        _directory = Directory.CreateDirectory(bench.NewPath("proxy")).FullName;
        _hosts = [.. Enumerable.Range(0, routes).Select(number => $"h{number}.test")];
        bench.Run(
            "openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-subj", "/CN=localhost",
            "-addext", "subjectAltName=DNS:localhost", "-keyout", Pem, "-out", Pem);
        _process = program.Role switch
        {
            Role.Ours => StartIngress(program),
            Role.Peer => StartCaddy(program),
            _ => StartNginx(bench, Environment.ProcessorCount, NginxServers()),
        };
        bench.Until("an answer", _process, () => bench.Succeeds(Curl), pauseMilliseconds: 100);
    }

    public int Port { get; } = FreePorts.Next();

    public string Url => $"https://localhost:{Port}/";

    public string[] Curl => ["curl", "-sSf", "--cacert", Pem, "--header", "Host: h0.test", Url];

    /// <summary>The process with its workers.</summary>
    public IEnumerable<Usage> Usages => File.ReadAllText($"/proc/{_process.Id}/task/{_process.Id}/children")
        .Split(' ', StringSplitOptions.RemoveEmptyEntries).Select(id => new Usage($"/proc/{id}")).Append(_process.Usage);

    private string Pem => $"{_directory}/server.pem";

    public static Child StartNginx(Bench bench, int workers, string servers)
    {
        string directory = Directory.CreateDirectory(bench.NewPath("nginx")).FullName;
        string[] temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
        File.WriteAllText($"{directory}/nginx.conf", $$"""
            daemon off; pid nginx.pid; worker_processes {{workers}};
            events { worker_connections 16000; }
            http {
              access_log off; keepalive_requests 1000000;
              {{string.Concat(temporary.Select(name => $"{name}_temp_path {name};"))}}
              {{servers}}
            }
            """);
        return new(bench, "nginx", "-e", "stderr", "-p", directory, "-c", "nginx.conf");
    }

    public void Dispose() => _process.Dispose();

    /// <summary>The table comes as from fleetd, which takes no part in a request.</summary>
    private Child StartIngress(Contender program)
    {
        string control = Path.GetRelativePath(".", $"{_directory}/control");
        var proxy = new Child(_bench, [.. program.Command, "--name=a", "--control", control, "--ports", $"{FreePorts.Next()}", $"{Port}"]);
        _bench.Until("the control socket", proxy, () => File.Exists(control), pauseMilliseconds: 200);
        var table = new
        {
            routes = _hosts.Select(host => new { host, prefix = "", endpoints = (string[])[_backend] }),
            ports = Array.Empty<int>(),
            certificates = new { localhost = File.ReadAllText(Pem) },
        };
        using var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        socket.Connect(new UnixDomainSocketEndPoint(control));
        socket.Send([.. JsonSerializer.SerializeToUtf8Bytes(new { table }), (byte)'\n']);
        socket.Receive(new byte[1000]);
        return proxy;
    }

    private Child StartCaddy(Contender program)
    {
        var routes = _hosts.Select(host => $$"""
            { "match": [{ "host": ["{{host}}"] }], "terminal": true, "handle": [{
              "handler": "reverse_proxy", "upstreams": [{ "dial": "{{_backend}}" }],
              "transport": { "protocol": "http", "keep_alive": { "max_idle_conns_per_host": 128 } }
            }] }
            """);
        File.WriteAllText($"{_directory}/caddy.json", $$"""
            { "admin": { "disabled": true }, "apps": {
              "tls": { "certificates": { "load_files": [{ "certificate": "{{Pem}}", "key": "{{Pem}}" }] } },
              "http": { "servers": { "all": {
                "listen": [":{{Port}}"], "protocols": ["h1", "h2"], "automatic_https": { "disable": true },
                "tls_connection_policies": [{}], "routes": [{{string.Join(',', routes)}}]
              } } }
            } }
            """);
        return new(_bench, ["env", $"HOME={_directory}", .. program.Command, "run", "--config", $"{_directory}/caddy.json"]);
    }

    private string NginxServers() => $$"""
        upstream backend { server {{_backend}}; keepalive 128; keepalive_requests 1000000; }
        map $http_upgrade $connection_upgrade { default upgrade; '' ''; }
        server_names_hash_max_size 8192; client_max_body_size 0;
        ssl_protocols TLSv1.3; ssl_certificate {{Pem}}; ssl_certificate_key {{Pem}};
        proxy_http_version 1.1; proxy_request_buffering off; proxy_read_timeout 1h;
        proxy_set_header Host $host; proxy_set_header X-Forwarded-For $remote_addr;
        proxy_set_header Upgrade $http_upgrade; proxy_set_header Connection $connection_upgrade;
        server { listen {{Port}} ssl http2; server_name {{string.Join('\n', _hosts)}}; location / { proxy_pass http://backend; } }
        """;
}
