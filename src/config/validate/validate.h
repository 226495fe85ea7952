/* Validates a configuration after build/build.h has checked its individual settings. This stage finds
 * contradictions, duplicates and combinations that cannot work.
 *
 * Every validation function records errors with config_error() and warnings with config_warning(). These
 * functions also run when the build stage has found errors, so they must tolerate incomplete values. */
#pragma once

#include "cluster/settings.h"
#include "config/config.h"
#include "config/parser/syntax_tree.h"

/* Runs all validations. */
void config_validate(struct config_tree *t, const struct config *c);

typedef void resource_validate_fn(struct config_tree *t, const struct config *c, const struct config_group *g,
                                  const struct config_resource *r);
/* `o` in group `og` precedes `r` in group `g`. */
typedef void resource_pair_validate_fn(struct config_tree *t, const struct config_group *og,
                                       const struct config_resource *o, const struct config_group *g,
                                       const struct config_resource *r);

/* Calls `validate` for each resource of the type `kind`, in the order of the configuration. */
void config_validate_each(struct config_tree *t, const struct config *c, enum resource_type_id kind,
                          resource_validate_fn *validate);
/* Calls `validate` for each resource that precedes `r` in the configuration and has the same type. */
void config_validate_against_earlier(struct config_tree *t, const struct config *c,
                                     const struct config_group *g, const struct config_resource *r,
                                     resource_pair_validate_fn *validate);

/* Validates the heartbeat links. Defined in links.c. */
void config_validate_links(struct config_tree *t, const struct config *c);
/* Returns the reason why `ip` cannot be the address of a host that other hosts reach, or NULL if it can. */
const char *config_host_address_error(const struct ip *ip);
/* Validates a check of a group or a watch. This function and the next two are defined in check.c. */
void config_validate_check(struct config_tree *t, const struct config_check *check);
void config_reject_everywhere_check(struct config_tree *t, const struct config_check *check);
/* Validates a check of a node. */
void config_validate_node_check(struct config_tree *t, const struct config_check *check);
/* Validates a check of a director's pool. Earlier releases did not validate these checks, so errors are
 * reported only if config_is_strict() is true. */
void config_validate_pool_check(struct config_tree *t, const struct config_check *check);

/* Validates the placement constraints between groups. */
void config_validate_constraints(struct config_tree *t, const struct config *c);
/* Returns the position of the setting `word` in the group, or of the group if the setting is absent. */
struct config_location config_setting_location(const struct config_tree *t, const struct config_group *g,
                                               const char *word);
/* Returns true if the two groups have a node in common. */
bool config_groups_share_node(const struct config_group *a, const struct config_group *b);

typedef void fence_error_fn(void *user, const struct config_fence *f, const char *text);

/* Checks which machines the fence devices would act on, and calls `on_error` for each error. Besides
 * validation, havend calls this function at run time: after an upgrade it may be running with a file that has
 * these errors, because an earlier release accepted the file. */
void config_find_fence_target_errors(const struct config *c, fence_error_fn *on_error, void *user);
/* Validates that fencing a node stops that node, and no other. */
void config_validate_fence_targets(struct config_tree *t, const struct config *c);

/* Validates watches and alerts against each other and against the rest of the configuration. */
void config_validate_watches(struct config_tree *t, const struct config *c);

/* Validates the link-layer settings of a virtual IP. */
resource_validate_fn config_validate_vip_link_layer;

/* Validates the resources that are announced by BGP. */
void config_validate_bgp(struct config_tree *t, const struct config *c);

/* Maximum number of real servers per virtual service with backend = nft, including the fallback server. This
 * is one less than the number of slots over which director/nft/slots.h distributes the
 * connections. */
#define NFT_SERVERS_MAX        1023
#define NFT_HASHED_SERVERS_MAX 508 /* The lower maximum for the hashing schedulers sh and mh. */

/* Validates the load balancing configuration. */
void config_validate_directors(struct config_tree *t, const struct config *c);

/* Validates DRBD resources and the file systems on them. */
void config_validate_drbd(struct config_tree *t, const struct config *c);

/* Validates file systems on shared disks. Rejects configurations that could mount a file system on two nodes
 * at once, and warns about those that prevent an automatic failover. */
void config_validate_filesystems(struct config_tree *t, const struct config *c);

/* Validates GlusterFS volumes, in particular that they are safe from split brain. */
void config_validate_gluster(struct config_tree *t, const struct config *c);

/* Validates mirrored directories: rejects unsuitable directories, and mirrors that conflict with other
 * resources. */
void config_validate_mirrors(struct config_tree *t, const struct config *c);

/* Validates replicated databases and DRBD resources. Rejects configurations that cannot give the replication
 * guarantees, and warns if the guarantees are weaker than the user may expect. */
void config_validate_replication(struct config_tree *t, const struct config *c);

/* Returns true if the `runs-in` setting of `r` names `host`. */
bool config_resource_runs_in(const struct config_resource *r, const struct config_resource *host);
