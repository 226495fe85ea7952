test('agent-ocf', executable('test-agent-ocf', 'test_ocf.c', include_directories: inc, link_with: resource_stage,
                             dependencies: [resource, base, cmocka]), depends: haven_agent, timeout: 60)
test('agent-meta', executable('test-agent-meta', 'test_meta.c', dependencies: [agent_meta, cmocka]))
