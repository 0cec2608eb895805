namespace Coreutil.Cluster.Join;

/// <summary>The options for an external etcd that the user has given. Null: not given.</summary>
public sealed record EtcdChoices(string? Urls, string? Authorities, string? Certificate, string? Key, string? User, string? Password)
{
    public static EtcdChoices None { get; } = new(null, null, null, null, null, null);

    /// <summary>Returns the saved settings with the given changes, or null if the cluster has built-in members.</summary>
    /// <exception cref="JoinException">The result is incomplete.</exception>
    public ExternalEtcd? Over(ExternalEtcd? saved)
    {
        if ((Urls ?? saved?.Urls) is not { } urls)
        {
            return this == None ? null : throw new JoinException("these options are for a cluster that is set up with --etcd URLS");
        }

        // The password of one user is no guess for another.
        string? password = Password ?? (User is null || User == saved?.User ? saved?.Password : null);
        var etcd = new ExternalEtcd(
            urls, Authorities ?? saved?.Authorities, Certificate ?? saved?.Certificate, Key ?? saved?.Key, User ?? saved?.User, password);
        bool hasHalfALogin = (etcd.User is null) != (etcd.Password is null);
        return hasHalfALogin ? throw new JoinException("--etcd-user and --etcd-password-file go together") : etcd;
    }
}
